/** Increments are applied exactly once while leaders fail (guarantee 3). */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { sized } from "../harness/size";

const CLIENTS = 100;
const KILLS = sized(3, 10);
/** Longer than any election, so that no increment times out. */
const TIMEOUT_MS = 60_000;
const TEST_MS_MAX = 180_000;

test(
  `${CLIENTS} clients increment one key through ${KILLS} leader kills, and the sum is exact`,
  () =>
    withCluster({}, async (cluster) => {
      await cluster.caughtUp();
      const endpoints = cluster.nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
      const values: number[] = [];
      let isOver = false;
      const count = async (at: number) => {
        const inTurn = [...endpoints.slice(at % 3), ...endpoints.slice(0, at % 3)];
        const client = createClient({ endpoints: inTurn, timeoutMs: TIMEOUT_MS });
        while (!isOver) values.push(await client.increment("counter"));
      };
      const counted = Promise.all(Array.from({ length: CLIENTS }, (_, at) => count(at)));
      const progress = () => {
        const wanted = values.length + 3 * CLIENTS;
        return eventually("increments", TIMEOUT_MS, async () => values.length >= wanted || null);
      };
      try {
        for (let kill = 0; kill < KILLS; kill++) {
          await progress();
          const leader = await cluster.leader();
          await leader.kill();
          await progress();
          leader.start();
          await cluster.catchesUp(leader);
        }
      } finally {
        isOver = true;
        await counted;
      }
      console.log(`${values.length} increments by ${CLIENTS} clients through ${KILLS} kills`);
      expect(values.sort((a, b) => a - b)).toEqual(values.map((_, at) => at + 1));
      for (const endpoint of endpoints) {
        const item = await createClient({ endpoints: [endpoint] }).get("counter");
        expect(item).toMatchObject({ value: values.length, version: values.length });
      }
    }),
  TEST_MS_MAX,
);
