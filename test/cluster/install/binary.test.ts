/** Runs the single-file binary in an environment that has only the C library. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { RUNTIME_ENV } from "../../../src/program/process/runtime-settings";
import { VERSION } from "../../../src/program/process/version";
import { projectRoot } from "../../architecture/source";
import { hasPrograms, requires } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually, pause } from "../harness/deadline";
import { EXECUTABLE, LAUNCHER } from "../harness/executable";
import { cleanEnvironment } from "../harness/node-process";
import { expectPlaygroundAt, withPlaygroundCommand } from "../harness/playground-files";
import { freePort } from "../harness/ports";
import { expectReport } from "../harness/report-command";
import { runtimeEnvOf } from "../harness/runtime-env";

const USER = 12_345;
/** Several times the idle timeout of a node that is low on file descriptors. */
const IDLE_MS = 500;
/** PID and mount namespaces require root. The node itself runs as `USER`. */
const canIsolate =
  requires(process.getuid?.() === 0, "isolating the binary needs root") &&
  hasPrograms({ unshare: "util-linux" });

const root = mkdtempSync(join(tmpdir(), "balsa-root-"));
afterAll(() => rmSync(root, { recursive: true }));

function buildOrdinaryBinary(): string {
  const built = Bun.spawnSync([process.execPath, "scripts/build-binary.ts"], { cwd: projectRoot });
  expect(built.stderr.toString()).toBe("");
  return join(projectRoot, "dist/balsa");
}

beforeAll(() => {
  if (!canIsolate) return;
  const binary = EXECUTABLE === LAUNCHER ? buildOrdinaryBinary() : EXECUTABLE;
  cpSync(binary, join(root, "balsa"));
  const libraries = Bun.spawnSync(["ldd", binary]).stdout.toString().match(/\/\S+/g) ?? [];
  for (const library of libraries) {
    mkdirSync(dirname(root + library), { recursive: true });
    cpSync(library, root + library, { dereference: true });
  }
  chmodSync(root, 0o755);
  for (const name of ["proc", "data"]) mkdirSync(join(root, name));
  chownSync(join(root, "data"), USER, USER);
});

/** Returns whether a connection is still open shortly after a response. */
async function keepsIdleConnection(api: string): Promise<boolean> {
  const ended = Promise.withResolvers<false>();
  const [hostname = "", port] = api.split(":");
  const socket = await Bun.connect({
    hostname,
    port: Number(port),
    socket: { data() {}, end: () => ended.resolve(false), close: () => ended.resolve(false) },
  });
  socket.write(`GET /livez HTTP/1.1\r\nHost: ${api}\r\n\r\n`);
  const isKept = await Promise.race([ended.promise, pause(IDLE_MS).then(() => true)]);
  socket.terminate();
  return isKept;
}

test.skipIf(!canIsolate)(
  "serves as process 1 of a read-only root, and stops on SIGTERM",
  async () => {
    const api = `127.0.0.1:${freePort()}`;
    const script = join(root, "data/start.sh");
    writeFileSync(
      script,
      `set -e
    mount --bind ${root} ${root}
    mount --bind ${root}/data ${root}/data
    mount -t proc proc ${root}/proc
    mount -o remount,bind,ro ${root}
    exec chroot --userspec=${USER}:${USER} ${root} /balsa serve \\
      --api ${api} --peer 127.0.0.1:${freePort()} --data /data/node`,
    );
    const outer = Bun.spawn(["unshare", "--pid", "--fork", "--mount", "sh", script], {
      env: cleanEnvironment(),
      stdio: ["ignore", "ignore", "inherit"],
    });
    const send = (path: string, init?: RequestInit) => fetch(`http://${api}${path}`, init);
    await eventually("a node that is ready", EVENT_MS_MAX, async () =>
      (await send("/readyz")).ok ? true : null,
    );
    expect(await keepsIdleConnection(api)).toBe(true);
    expect((await send("/set", { method: "POST", body: '{"key":"k","value":1}' })).status).toBe(
      200,
    );
    expect(await (await send("/metrics")).text()).toContain(`{version="${VERSION}`);
    const page = await (await send("/")).text();
    const files = [...page.matchAll(/"(\/dashboard\/[^"]+)"/g)].map(([, path = ""]) => path);
    expect(files.length).toBeGreaterThan(3);
    for (const path of [...files, "/openapi/bundle.js"])
      expect((await send(path)).status).toBe(200);
    await expectPlaygroundAt(`http://${api}/playground`);
    await expectReport(join(root, "balsa"), root, api);
    const [pid = ""] = Bun.spawnSync(["pgrep", "-P", `${outer.pid}`])
      .stdout.toString()
      .split("\n");
    expect(runtimeEnvOf(Number(pid))).toEqual(RUNTIME_ENV);
    process.kill(Number(pid), "SIGTERM");
    expect(await outer.exited).toBe(0);
  },
);

test.skipIf(!canIsolate)(
  "answers probes from its worker thread while it waits to join",
  async () => {
    const api = `127.0.0.1:${freePort()}`;
    const flags = ["--id", "4", "--join", `127.0.0.1:${freePort()}`, "--api", api];
    const node = Bun.spawn([join(root, "balsa"), "serve", ...flags, "--data", "data/joiner"], {
      cwd: root,
      env: cleanEnvironment(),
      stdio: ["ignore", "ignore", "ignore"],
    });
    try {
      const ready = await eventually("a response", EVENT_MS_MAX, () =>
        fetch(`http://${api}/readyz`),
      );
      expect(await ready.text()).toContain("this node is starting: waiting to join");
    } finally {
      node.kill();
    }
    expect(await node.exited).toBe(0);
  },
);

test.skipIf(!canIsolate)("keeps a descriptor that a node inherits", async () => {
  const api = `127.0.0.1:${freePort()}`;
  const flags = `--api ${api} --peer 127.0.0.1:${freePort()} --data data/inheriting`;
  const node = Bun.spawn(["sh", "-c", `exec ./balsa serve ${flags} 9<balsa`], {
    cwd: root,
    env: cleanEnvironment(),
    stdio: ["ignore", "ignore", "ignore"],
  });
  try {
    await eventually("a response", EVENT_MS_MAX, () => fetch(`http://${api}/livez`));
    expect(readlinkSync(`/proc/${node.pid}/fd/9`)).toEndWith("/balsa");
  } finally {
    node.kill();
    await node.exited;
  }
});

test.skipIf(!canIsolate)("serves the playground without a cluster", () =>
  withPlaygroundCommand([join(root, "balsa")], root, expectPlaygroundAt),
);

test.skipIf(!canIsolate).each(["", "production", "test", "staging"])(
  "loads the same .env files as the source with NODE_ENV=%p",
  (NODE_ENV) => {
    const cwd = mkdtempSync(join(root, "data/env-"));
    const modes = ["", ".development", ".production", ".test", ".staging"];
    const marks = Array.from({ length: 2 * modes.length }, (_, at) => `\${F${at}:-_}`).join("");
    for (const [index, suffix] of modes.flatMap((mode) => [mode, `${mode}.local`]).entries()) {
      // A setting in a file that this mode skips is an error.
      const isSkipped = NODE_ENV === "test" ? suffix === ".local" : suffix.startsWith(".staging");
      if (isSkipped) continue;
      // The error quotes the value, which names the loaded files.
      const loaded = `$OWN-$GIVEN-\\$x-${marks}`;
      const lines = [`F${index}=${index}`, `OWN=f${index}`, `BALSA_LOG_LEVEL=${loaded}`];
      writeFileSync(join(cwd, `.env${suffix}`), lines.join("\r\n"));
    }
    const env = { PATH: process.env.PATH, NODE_ENV, GIVEN: "given" };
    const args = ["serve", "--id", "1", "--api", `127.0.0.1:${freePort()}`];
    const [binary, source] = [join(root, "balsa"), LAUNCHER].map((file) =>
      Bun.spawnSync([file, ...args], { cwd, env, timeout: EVENT_MS_MAX }).stderr.toString(),
    );
    expect(source).toMatch(/f\d-given-\$x-0[\d_]{9} /);
    expect(binary).toBe(source);
  },
);
