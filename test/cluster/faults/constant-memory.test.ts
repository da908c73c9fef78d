/** A client that overwrites the same keys at full speed does not make the nodes grow. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { residentBytes } from "../harness/footprint";

const SECONDS = Number(process.env.BALSA_WRITE_SECONDS ?? 20);
const KEYS = 1000;
const CALLERS = 64;
const SAMPLES = 40;
const MIB = 1024 * 1024;
/** Warming up takes a node at most this many writes, so a slow machine runs for longer. */
const WRITES_MIN = 100_000;
/** Covers the garbage collector's cycles. A retained idempotency key costs about 640 bytes. */
const GROWTH_BYTES_MAX = 16 * MIB;

/** The lowest sample, which is the closest to a garbage collection. */
const floorOf = (samples, node) => Math.min(...samples.map((sample) => sample.bytes[node]));

test(
  `memory stops growing under ${SECONDS} s of writes to ${KEYS} keys`,
  () =>
    withCluster({ flags: ["--history-bytes", "4MiB"] }, async (cluster) => {
      const leader = await cluster.leader();
      const endpoints = [`127.0.0.1:${leader.apiPort}`];
      const client = createClient({ endpoints, timeoutMs: EVENT_MS_MAX });
      const value = "v".repeat(256);
      const before = (await client.set("key-0", value)).revision;
      let writes = 0;
      const writeWhile = (shouldContinue) =>
        Promise.all(
          Array.from({ length: CALLERS }, async () => {
            while (shouldContinue()) await client.set(`key-${writes++ % KEYS}`, value);
          }),
        );
      await writeWhile(() => writes < WRITES_MIN);
      const samples = [];
      const timer = setInterval(
        () => samples.push({ writes, bytes: cluster.nodes.map(residentBytes) }),
        (SECONDS * 1000) / SAMPLES,
      );
      await writeWhile(() => samples.length < SAMPLES).finally(() => clearInterval(timer));
      expect((await client.set("key-0", value)).revision).toBe(before + writes + 1);

      const quarters = [0, 1, 2, 3].map((quarter) =>
        samples.slice((quarter * SAMPLES) / 4, ((quarter + 1) * SAMPLES) / 4),
      );
      for (const quarter of quarters) {
        const sizes = cluster.nodes.map((_, node) => Math.round(floorOf(quarter, node) / MIB));
        console.log(`up to write ${quarter.at(-1).writes}: ${sizes.join(", ")} MiB`);
      }
      for (const node of cluster.nodes.keys()) {
        const growth = floorOf(quarters[3], node) - floorOf(quarters[1], node);
        expect(growth).toBeLessThan(GROWTH_BYTES_MAX);
      }
    }),
  TEST_MS_MAX + SECONDS * 1000,
);
