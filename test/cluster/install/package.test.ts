/**
 * Installs the package into an empty folder and runs it with Node, without Bun on the PATH. npm
 * fetches the dependencies from its cache or from the registry.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { VERSION } from "../../../src/program/process/version";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { expectPlaygroundAt, withPlaygroundCommand } from "../harness/playground-files";
import { freeDevPort } from "../harness/ports";
import { expectReport } from "../harness/report-command";
import { environment, pack, run } from "./without-bun";

const folder = mkdtempSync(join(tmpdir(), "balsa-install-"));
afterAll(() => rmSync(folder, { recursive: true }));

const TYPESCRIPT = `
import { ClientError, createClient } from "balsa";
interface Flags {
  newCheckout: boolean;
  note?: string;
}
const client = createClient({ endpoints: process.argv.slice(2) });
const flags: Flags = { newCheckout: true, note: undefined };
await client.set("flags", flags);
const found = await client.get<Flags>("flags");
// @ts-expect-error JSON has no functions.
await client.set("flags", { read: () => 1 }).catch((error: unknown) => {
  if (error instanceof ClientError) console.log(found?.value.newCheckout, error.code);
});
`;
const SETTINGS = {
  compilerOptions: { strict: true, module: "nodenext", target: "es2022", types: [] },
  files: ["app.ts", "globals.d.ts"],
};

const sources = [
  ["the packed file", () => pack(folder)],
  ["a git URL", async () => `git+file://${projectRoot}`],
] as const;

for (const [name, find] of sources) {
  describe(`installed from ${name}`, () => {
    const app = join(folder, name.replaceAll(" ", "-"));
    const balsa = join(app, "node_modules/.bin/balsa");
    beforeAll(async () => {
      mkdirSync(app);
      writeFileSync(join(app, "package.json"), '{"type":"module"}');
      await run(app, "npm", "install", "--no-audit", await find());
    });

    test("has no tests", () => {
      const files = readdirSync(join(app, "node_modules/balsa"), { recursive: true });
      expect(files.filter((file) => /\.test\.ts$/.test(String(file)))).toEqual([]);
    });

    test.each(["SIGTERM", "SIGKILL"] as const)("%s to npx stops its node", async (signal) => {
      const api = `127.0.0.1:${freeDevPort()}`;
      const flags = ["--api", api, "--peer", `127.0.0.1:${freeDevPort()}`];
      const npx = Bun.spawn(["npx", "balsa", "serve", ...flags], {
        ...{ cwd: app, env: environment, stderr: "pipe" },
      });
      const log = new Response(npx.stderr).text();
      await eventually("a node that is ready", EVENT_MS_MAX, async () =>
        (await fetch(`http://${api}/readyz`)).ok ? true : null,
      );
      npx.kill(signal);
      // The log ends when the last process that can write to it has ended.
      expect(await log).toMatch(/stopping \| signal=SIGTERM.*stopped\n$/s);
    });

    test("prints the commit that it was built from", async () => {
      expect(await run(app, balsa, "--version")).toStartWith(VERSION);
    });

    test("serves the playground without a cluster", () =>
      withPlaygroundCommand([balsa], app, expectPlaygroundAt));

    test("a cluster starts, serves programs, survives its leader and stops", async () => {
      const port = freeDevPort();
      const endpoints = [port, port + 1, port + 2].map((each) => `127.0.0.1:${each}`);
      const dev = Bun.spawn([balsa, "dev", "--port", `${port}`], {
        cwd: app,
        env: environment,
        stdout: "pipe",
        stderr: "inherit",
      });
      let output = "";
      const reading = (async () => {
        for await (const text of dev.stdout.pipeThrough(new TextDecoderStream())) output += text;
      })();
      try {
        await eventually("the dashboard", EVENT_MS_MAX, () => /dashboard http/.exec(output));
        await runPrograms(app, endpoints);
        await expectPlaygroundAt(`http://${endpoints[0]}/playground`);
        await expectReport(balsa, app, endpoints.join());
        const send = (...args: readonly string[]) =>
          run(app, balsa, "--endpoints", endpoints.join(), ...args);
        const { leader } = JSON.parse(await send("status", "--json"));
        await run(app, balsa, "dev", "kill", `${leader.id}`);
        expect(await send("set", "after", "the leader", "--timeout", "30s")).toStartWith("set");
        await run(app, balsa, "dev", "start", `${leader.id}`);
      } finally {
        dev.kill("SIGTERM");
      }
      expect(await dev.exited).toBe(0);
      await reading;
      const pids = [...output.matchAll(/running as process (\d+)/g)].map(([, pid]) => Number(pid));
      expect(pids).toHaveLength(4);
      for (const pid of pids) expect(() => process.kill(pid, 0)).toThrow("ESRCH");
    });
  });
}

async function runPrograms(app: string, endpoints: readonly string[]): Promise<void> {
  writeFileSync(join(app, "app.ts"), TYPESCRIPT);
  writeFileSync(join(app, "globals.d.ts"), "declare const process: { argv: string[] };\n");
  writeFileSync(join(app, "tsconfig.json"), JSON.stringify(SETTINGS));
  await run(app, join(projectRoot, "node_modules/.bin/tsc"), "-p", app);
  expect(await run(app, "node", "app.js", ...endpoints)).toBe("true invalid_request\n");

  const script = [
    'const { createClient, isClientError } = require("balsa/client");',
    "const client = createClient({ endpoints: process.argv.slice(2) });",
    'client.set("flags", 1, { ifRevision: 0 }).catch(async (error) => {',
    '  const { ClientError } = await import("balsa");',
    '  console.log(isClientError(error, "precondition_failed"), ClientError.name);',
    "});",
  ];
  writeFileSync(join(app, "app.cjs"), script.join("\n"));
  expect(await run(app, "node", "app.cjs", ...endpoints)).toBe("true BalsaError\n");
}
