/** How long writes pause after `kill -9` of the leader. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX, realMs } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { isTimed } from "../harness/timing";

const KILLS = 3;
/** Far longer than a failover on a busy machine, so that the two cannot be confused. */
const ELECTION_TIMEOUT_MS = 6_000;

test("the next write succeeds before an election timeout has passed", () =>
  withCluster({ flags: ["--election-timeout", `${ELECTION_TIMEOUT_MS}ms`] }, async (cluster) => {
    const failoversMs: number[] = [];
    for (let kill = 0; kill < KILLS; kill++) {
      const leader = await cluster.leader();
      const nodes = [leader, ...cluster.nodes.filter((node) => node !== leader)];
      const endpoints = nodes.map((node) => `127.0.0.1:${node.apiPort}`);
      const client = createClient({ endpoints, timeoutMs: EVENT_MS_MAX });
      await client.set("key", "before");
      const killedAtMs = performance.now();
      await leader.kill();
      await client.set("key", kill);
      failoversMs.push(performance.now() - killedAtMs);
      expect(await client.get("key")).toMatchObject({ value: kill, version: 2 * (kill + 1) });
      leader.start();
      await cluster.catchesUp(leader);
    }
    console.log(`next write after ms: ${failoversMs.map(Math.round).join(" ")}`);
    if (isTimed) expect(Math.max(...failoversMs)).toBeLessThan(ELECTION_TIMEOUT_MS / 2);
  }));

const ROUNDS = 20;
const OUTAGE_MS_MAX = 3_000;
const OUTAGE_MEDIAN_MS_MAX = 1_500;

if (isTimed) {
  test(`a cluster under load is writable within 3 s in each of ${ROUNDS} rounds`, () =>
    withCluster({}, async (cluster) => {
      const outagesMs: number[] = [];
      const history = await underLoad(cluster, async () => {
        for (let round = 0; round < ROUNDS; round++) outagesMs.push(await cluster.failOver());
      });
      console.log(`writable after ms: ${outagesMs.map(Math.round).join(" ")}`);
      const sorted = outagesMs.toSorted((one, other) => one - other);
      expect(sorted.at(-1)).toBeLessThan(realMs(OUTAGE_MS_MAX));
      expect(sorted[ROUNDS / 2]).toBeLessThan(realMs(OUTAGE_MEDIAN_MS_MAX));
      expectLinearizable(history);
    }));
}
