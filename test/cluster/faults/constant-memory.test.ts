/**
 * A client that overwrites the same keys at full speed does not make the nodes grow. A new node
 * grows for several hundred thousand writes, until its log and its heap have their full size. The
 * test therefore writes in rounds, until no node grows by more than noise in one round.
 */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { residentBytes } from "../harness/footprint";

const KEYS = 1000;
const CALLERS = 64;
const MIB = 1024 * 1024;
const SAMPLE_INTERVAL_MS = 250;
/** The first round only provides a baseline, so there are at least two. */
const ROUND_MS_MIN = (Number(process.env.BALSA_WRITE_SECONDS ?? 20) * 1000) / 2;
/** One snapshot cycle. A slow machine writes for longer, so a leak is equally visible on it. */
const ROUND_WRITES_MIN = 100_000;
/** Warming up takes about 650,000 writes. */
const ROUNDS_MAX = 10;
/** Later rounds prove nothing, because retained idempotency keys start to expire. */
const LAST_ROUND_START_MS = IDEMPOTENCY_LIMITS.ageMsMin;
/** Covers the garbage collector's cycles. A retained idempotency key costs about 640 bytes. */
const GROWTH_BYTES_MAX = 16 * MIB;

/** Returns each node's lowest sample of the last quarter, the closest to a garbage collection. */
function finalFloors(samples) {
  const last = samples.slice(-Math.ceil(samples.length / 4));
  return last[0].map((_, node) => Math.min(...last.map((sample) => sample[node])));
}

test(
  `memory stops growing under constant writes to ${KEYS} keys`,
  () =>
    withCluster({ flags: ["--history-bytes", "4MiB"] }, async (cluster) => {
      const leader = await cluster.leader();
      const endpoints = [`127.0.0.1:${leader.apiPort}`];
      const client = createClient({ endpoints, timeoutMs: EVENT_MS_MAX });
      const value = "v".repeat(256);
      const firstRevision = (await client.set("key-0", value)).revision;
      let writes = 0;

      /** Returns the size of each node at the end of the round. */
      async function writeRound() {
        const samples = [];
        const timer = setInterval(
          () => samples.push(cluster.nodes.map(residentBytes)),
          SAMPLE_INTERVAL_MS,
        );
        const writesMin = writes + ROUND_WRITES_MIN;
        const endMs = performance.now() + ROUND_MS_MIN;
        const callers = Array.from({ length: CALLERS }, async () => {
          while (writes < writesMin || performance.now() < endMs) {
            await client.set(`key-${writes++ % KEYS}`, value);
          }
        });
        await Promise.all(callers).finally(() => clearInterval(timer));
        const floors = finalFloors(samples);
        // A node that has exited has no size.
        expect(floors).not.toContain(0);
        const sizes = floors.map((bytes) => Math.round(bytes / MIB));
        console.log(`up to write ${writes}: ${sizes.join(", ")} MiB`);
        return floors;
      }

      const startMs = performance.now();
      let before = await writeRound();
      let growth = Number.POSITIVE_INFINITY;
      for (let round = 2; round <= ROUNDS_MAX && growth >= GROWTH_BYTES_MAX; round++) {
        const after = await writeRound();
        growth = Math.max(...after.map((bytes, node) => bytes - before[node]));
        before = after;
        if (performance.now() - startMs >= LAST_ROUND_START_MS) break;
      }
      expect((await client.set("key-0", value)).revision).toBe(firstRevision + writes + 1);
      expect(growth).toBeLessThan(GROWTH_BYTES_MAX);
    }),
  3 * TEST_MS_MAX + ROUNDS_MAX * ROUND_MS_MIN,
);
