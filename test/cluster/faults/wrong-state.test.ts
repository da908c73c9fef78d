/** A follower whose state diverges stops, and recovers on restart. */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { faulty } from "../harness/wrappers";

const STOPPED_BY_A_FAULT = 1;
/** Divergence must be detected within a minute. */
const NOTICED_MS_MAX = 60_000;
const faults = [
  { fault: "memory", reason: "memory_corrupted" },
  { fault: "state", reason: "state_diverged" },
] as const;

for (const { fault, reason } of faults) {
  test(
    `a follower with a corrupt ${fault} stops within a minute and recovers`,
    () =>
      withCluster({ wrapper: () => faulty(fault) }, async (cluster) => {
        const leader = await cluster.leader();
        const [follower] = cluster.others(leader);
        if (!follower) throw new Error("there are three nodes");
        const set = (value: string) => cluster.write(leader, "spoiled", value);
        const seen = () =>
          cluster.withClient(follower, (client) => client.get("spoiled", { stale: true }));
        await set("before");
        await cluster.caughtUp();
        follower.signal("SIGUSR2");
        if (fault === "state") await set("after");
        const right = fault === "state" ? "after" : "before";
        await eventually("a wrong answer", EVENT_MS_MAX, async () => {
          const reply = await seen();
          return reply.ok && reply.body.value !== right ? true : null;
        });
        expect(await follower.exitCode(NOTICED_MS_MAX)).toBe(STOPPED_BY_A_FAULT);
        expect(/^balsa: .*$/m.exec(follower.log())?.[0]).toContain(reason);
        follower.start([]);
        await cluster.catchesUp(follower);
        expect(await seen()).toMatchObject({ ok: true, body: { value: right } });
      }),
    2 * NOTICED_MS_MAX,
  );
}
