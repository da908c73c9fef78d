/** A paused leader resumes without having noticed that it was replaced (guarantee 2). */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";

const FROZEN_MS = 5_000;
const WRITES_BETWEEN = 100;
const READ_TIMEOUT_MS = 10_000;

test("pausing the leader for 5 s causes no stale read or lost write", () =>
  withCluster({}, async (cluster) => {
    const history = await underLoad(cluster, async (load) => {
      await load.moreWrites(WRITES_BETWEEN);
      await cluster.write(cluster.inTurn(), "witness", "before");
      const frozen = await cluster.leader();
      frozen.signal("SIGSTOP");
      await cluster.write(cluster.inTurn(cluster.others(frozen)), "witness", "after");
      // Send a read to the paused node, and retry on errors. Its first result must not be older
      // than the write that the new leader acknowledged.
      const read = eventually("a read by the frozen node", EVENT_MS_MAX, async () => {
        const response = await cluster.withClient(frozen, (client) =>
          client.get("witness", { timeoutMs: READ_TIMEOUT_MS }),
        );
        return response.ok ? response.body : null;
      });
      await pause(FROZEN_MS);
      frozen.signal("SIGCONT");
      expect((await read).value).toBe("after");
      await eventually("one leader", EVENT_MS_MAX, async () => {
        const selves = await Promise.all(cluster.nodes.map((node) => cluster.self(node)));
        return selves.filter(({ role }) => role === "Leader").length === 1 ? true : null;
      });
      await load.moreWrites(WRITES_BETWEEN);
    });
    await cluster.caughtUp();
    expectLinearizable(history);
  }));
