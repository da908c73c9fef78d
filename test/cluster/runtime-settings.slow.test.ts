/** The launcher tunes the runtime of a node, and of no other command. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RUNTIME_ENV } from "../../src/program/process/runtime-settings";
import { projectRoot } from "../architecture/source";
import { requires } from "../support/requirements";
import { withCluster } from "./harness/cluster";
import { eventually } from "./harness/deadline";
import { cleanEnvironment } from "./harness/node-process";
import { freePort } from "./harness/ports";
import { runtimeEnvOf } from "./harness/runtime-env";
import { faulty } from "./harness/wrappers";

const START_MS_MAX = 60_000;
const launcher = join(projectRoot, "src/balsa.sh");

test.concurrent.if(requires(process.platform === "linux", "not Linux"))(
  "a node gets the settings, and the command of lock does not",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "balsa-runtime-"));
    const api = `127.0.0.1:${freePort()}`;
    const env = { ...cleanEnvironment(), BALSA_ENDPOINTS: api, UV_THREADPOOL_SIZE: "3" };
    const flags = ["--api", api, "--peer", `127.0.0.1:${freePort()}`, "--data", folder];
    const node = Bun.spawn([launcher, "serve", ...flags], {
      env: { ...cleanEnvironment(), UV_THREADPOOL_SIZE: "2" },
      stderr: "ignore",
    });
    try {
      const isReady = async () => (await fetch(`http://${api}/readyz`)).ok || null;
      await eventually("a node that is ready", START_MS_MAX, isReady);
      expect(runtimeEnvOf(node.pid)).toEqual(RUNTIME_ENV);
      const lock = Bun.spawn([launcher, "lock", "serve", "--", "env"], { env });
      // A failure must not print the other variables, which may contain secrets.
      const relevant = /^(BALSA_ENDPOINTS=|BUN_JSC_|UV_THREADPOOL_SIZE=).*/gm;
      const printed = (await lock.stdout.text()).match(relevant)?.sort();
      expect(printed).toEqual([`BALSA_ENDPOINTS=${api}`, "UV_THREADPOOL_SIZE=3"]);
    } finally {
      node.kill("SIGKILL");
      await node.exited;
      rmSync(folder, { recursive: true });
    }
  },
  2 * START_MS_MAX,
);

test.concurrent.if(requires(process.platform === "linux", "not Linux"))(
  "the nodes of the harness have the same settings, also with a preloaded file",
  () =>
    withCluster(
      { size: 2, wrapper: (id) => (id === 1 ? [] : faulty("sync")) },
      async ({ nodes }) => {
        for (const { pid } of nodes) expect(runtimeEnvOf(pid)).toEqual(RUNTIME_ENV);
      },
    ),
);
