/** Large, frequent transactions must not starve the heartbeats. */
import { expect, test } from "bun:test";
import { createClient, isClientError } from "../../../src/client";
import { type Cluster, STEADY_LEADER, withCluster } from "../harness/cluster";
import { pause } from "../harness/deadline";
import { sized } from "../harness/size";

const SECONDS = sized(5, 30);
const A_SECOND = 100;
const OPERATIONS = 128;
const KEY_SETS = 50;
const VALUE = "x".repeat(1_024);
const TEST_MS_MAX = 180_000;
const flags = STEADY_LEADER;

/**
 * Samples the status and returns the longest time that a follower had no contact with the leader.
 */
async function longestSilenceMs(cluster: Cluster, isOver: () => boolean): Promise<number> {
  const leader = await cluster.leader();
  let silenceMs = 0;
  while (!isOver()) {
    for (const follower of cluster.others(leader)) {
      const status = await createClient({ endpoints: [`127.0.0.1:${follower.apiPort}`] }).status();
      const lastContactMs = status.nodes.find(({ id }) => id === leader.id)?.last_contact_ms;
      silenceMs = Math.max(silenceMs, lastContactMs ?? Number.POSITIVE_INFINITY);
    }
    await pause(20);
  }
  return silenceMs;
}

test(
  `${A_SECOND} transactions per second of ${OPERATIONS} KiB each do not delay heartbeats`,
  () =>
    withCluster({ flags }, async (cluster) => {
      const clients = cluster.nodes.map(({ apiPort }) =>
        createClient({ endpoints: [`127.0.0.1:${apiPort}`] }),
      );
      const { term } = await cluster.status(await cluster.leader());
      const last = await Promise.all(clients.map((client) => client.inspection.transitions()));
      const latencies: number[] = [];
      let unanswered = 0;
      const transact = async (at: number) => {
        const startMs = performance.now();
        const then = Array.from({ length: OPERATIONS }, (_, key) => ({
          set: `${at % KEY_SETS}/${key}`,
          value: VALUE,
        }));
        try {
          const response = await clients[at % clients.length]?.txn({ then });
          expect(response?.results).toHaveLength(OPERATIONS);
        } catch (error) {
          // On a slow machine, some requests may be rejected or time out.
          if (!isClientError(error)) throw error;
          unanswered++;
          return;
        }
        latencies.push(performance.now() - startMs);
      };
      let isOver = false;
      const silence = longestSilenceMs(cluster, () => isOver);
      const startMs = performance.now();
      const under: Promise<void>[] = [];
      for (let at = 0; at < SECONDS * A_SECOND; at++) {
        await pause(startMs + (at * 1_000) / A_SECOND - performance.now());
        under.push(transact(at));
      }
      await Promise.all(under);
      const tookMs = performance.now() - startMs;
      isOver = true;
      const silenceMs = await silence;
      expect(latencies).not.toEqual([]);
      latencies.sort((a, b) => a - b);
      const [p50, p99, worst] = [0.5, 0.99, 1].map((part) =>
        latencies[Math.ceil(part * latencies.length) - 1]?.toFixed(0),
      );
      console.log(
        `${latencies.length} transactions in ${(tookMs / 1_000).toFixed(1)} s; p50 ${p50} ms, ` +
          `p99 ${p99} ms, worst ${worst} ms; ${unanswered} refused or late; ` +
          `leader unheard for ${silenceMs} ms at most`,
      );
      const terms = await Promise.all(cluster.nodes.map((node) => cluster.status(node)));
      expect(terms.map((status) => status.term)).toEqual([term, term, term]);
      // A late heartbeat causes a state transition even if it causes no election.
      for (const [at, client] of clients.entries()) {
        const from = last[at]?.last_seq ?? 0;
        const { items } = await client.inspection.transitions({ machine: "raft", from: from + 1 });
        expect(items.map(({ reason }) => reason)).toEqual([]);
      }
    }),
  TEST_MS_MAX,
);
