/** Under a memory limit, oversized input is refused, and data that does not fit is reported. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog } from "../../store/kv/applied-log";
import { snapshotOf } from "../../store/snapshots/snapshot-rig";
import { runProgram } from "../../support/run-program";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { EXECUTABLE } from "../harness/executable";
import { canLimitMemory, MemoryGroup } from "../harness/memory-groups";
import { cleanEnvironment } from "../harness/node-process";
import { freePort } from "../harness/ports";

const MiB = 2 ** 20;
const SCENARIO_MS_MAX = 180_000;
const WARNING = /may not fit into memory: .* limit of 256 MiB .* raise the limit/g;

describe.skipIf(!canLimitMemory)("with 256 MiB of memory", () => {
  let group: MemoryGroup;
  let folder: string;
  beforeAll(() => {
    group = new MemoryGroup(256 * MiB);
    folder = mkdtempSync(join(tmpdir(), "balsa-inputs-"));
  });
  afterAll(() => {
    group.remove();
    rmSync(folder, { recursive: true });
  });

  /** Runs a shell command in a new folder, in which `huge` is a sparse file of 3 GiB. */
  function run(command: string) {
    const cwd = mkdtempSync(join(folder, "run-"));
    writeFileSync(join(cwd, "huge"), "");
    truncateSync(join(cwd, "huge"), 3072 * MiB);
    // With `NODE_ENV=test`, the runtime skips `.env.local`.
    const env = {
      ...cleanEnvironment(),
      NODE_ENV: "development",
      BALSA_ENDPOINTS: `127.0.0.1:${freePort()}`,
    };
    const script = `balsa() { "$0" "$@"; }; ${command}`;
    return runProgram([...group.wrapper, "sh", "-c", script, EXECUTABLE], { cwd, env });
  }

  test.each([
    ["balsa import huge", "the limit for an import with 256 MiB"],
    ["truncate -s 250M huge; balsa import huge", "huge is larger than"],
    ["cat huge | balsa import", "the limit for a piped import with 256 MiB"],
    ["balsa txn huge", "huge is larger than 64 MiB"],
    ["cat huge | balsa txn /dev/stdin", "/dev/stdin is larger than 64 MiB"],
    ["balsa set k - < huge", "standard input is larger than 64 MiB"],
    ["cat huge | balsa auth passwd ann", "standard input is larger than 16 MiB"],
    ["balsa serve --admin-password-file huge", "huge is larger than 16 MiB"],
    ["balsa get k --ca huge", "huge is larger than 16 MiB"],
    ["mv huge .env; balsa get k", ".env is larger than 16 MiB"],
    ["echo '# BALSA_' > .env; mv huge .env.local; balsa get k", ".env.local is larger than"],
  ])("%s is refused", async (command, message) => {
    const { exitCode, stderr } = await run(command);
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining(message)]);
  });

  test(
    "verifying, restoring and serving 300 MiB each warn once before they are killed",
    async () => {
      const state = new KvProjection();
      const log = new AppliedLog(state);
      for (let key = 0; key < 300; key++) log.set(`${key}`, "v".repeat(MiB));
      const backup = join(folder, "large.backup");
      writeFileSync(backup, snapshotOf(state, {}, MiB).bytes);
      const node = `--id 1 --cluster 1=127.0.0.1:${freePort()} --api 127.0.0.1:${freePort()}`;
      for (const command of [`backup verify ${backup}`, `restore ${backup} ${node} --data d`]) {
        expect((await run(`balsa ${command}`)).stderr.match(WARNING)).toHaveLength(1);
      }
      await withCluster({ size: 1, flags: ["--restore", backup] }, restartWithLimit);
    },
    SCENARIO_MS_MAX,
  );

  async function restartWithLimit(cluster) {
    const node = await cluster.leader();
    await node.kill();
    expect(node.log()).not.toContain("may not fit");
    node.start(group.wrapper);
    await eventually("the node to be killed", EVENT_MS_MAX, () => !node.isRunning || null);
    expect(node.log().match(WARNING)).toHaveLength(1);
  }
});
