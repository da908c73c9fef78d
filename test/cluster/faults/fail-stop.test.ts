/** A node stops after a failed sync or a failed assertion (guarantee 5). */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { faulty } from "../harness/wrappers";

const STOPPED_BY_A_FAULT = 1;
const WRITES_BETWEEN = 100;
const faults = [
  { fault: "sync", reason: "fsync_failed" },
  { fault: "assertion", reason: "a broken assumption" },
] as const;

for (const { fault, reason } of faults) {
  test(`a failed ${fault} stops the leader with a reason, and the others continue`, () =>
    withCluster({ wrapper: () => faulty(fault) }, async (cluster) => {
      const history = await underLoad(cluster, async (load) => {
        await load.moreWrites(WRITES_BETWEEN);
        const leader = await cluster.leader();
        leader.signal("SIGUSR2");
        expect(await leader.exitCode(EVENT_MS_MAX)).toBe(STOPPED_BY_A_FAULT);
        expect(/^balsa: .*$/m.exec(leader.log())?.[0]).toContain(reason);
        await load.moreWrites(WRITES_BETWEEN);
        leader.start();
        await cluster.catchesUp(leader);
      });
      expectLinearizable(history);
    }));
}

// This needs no code inside the node, so it also tests a binary.
test.skipIf(!hasPrograms({ strace: "strace" }))("an I/O error from the kernel stops a node", () =>
  withCluster({}, async (cluster) => {
    const node = cluster.node(1);
    await cluster.caughtUp();
    await node.stop();
    const logs = readdirSync(node.dataPath(".")).filter((name) => name.startsWith("log-"));
    node.start([
      ...["strace", "-D", "-f", "-o", `${cluster.folder}/trace`, "-e", "trace=fdatasync"],
      ...logs.flatMap((name) => ["-P", node.dataPath(name)]),
      // Each thread counts its own calls, and the syncs at startup succeed.
      ...["-e", "inject=fdatasync:error=EIO:when=10"],
    ]);
    await cluster.catchesUp(node);
    const history = await underLoad(cluster, async (load) => {
      expect(await node.exitCode(EVENT_MS_MAX)).toBe(STOPPED_BY_A_FAULT);
      expect(node.log()).toMatch(/^balsa: fsync_failed: .*\/log-/m);
      await load.moreWrites(WRITES_BETWEEN);
      node.start();
      await cluster.catchesUp(node);
    });
    expectLinearizable(history);
  }),
);
