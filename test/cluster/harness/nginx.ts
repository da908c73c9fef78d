/** Runs nginx as a reverse proxy in front of one address. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "./deadline";
import { freePort } from "./ports";

/** The directives that keep all temporary files in the folder of this nginx. */
export const TEMPORARY_PATHS = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
  .map((name) => `${name}_temp_path ${name};`)
  .join(" ");

export async function startNginx(upstream: string, directives: string) {
  const folder = mkdtempSync(join(tmpdir(), "balsa-nginx-"));
  const address = `127.0.0.1:${freePort()}`;
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log access.log;
      ${TEMPORARY_PATHS}
      server { listen ${address}; location / { proxy_pass http://${upstream}; ${directives} } }
    }`,
  );
  const child = Bun.spawn(["nginx", "-p", folder, "-c", "nginx.conf", "-e", "error.log"]);
  await eventually("nginx", EVENT_MS_MAX, () => fetch(`http://${address}/livez`).catch(() => null));
  return {
    address,
    /** The requests that have ended. */
    log: () => readFileSync(join(folder, "access.log"), "utf8").trimEnd().split("\n"),
    async [Symbol.asyncDispose]() {
      child.kill();
      await child.exited;
      rmSync(folder, { recursive: true });
    },
  };
}
