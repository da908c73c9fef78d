/** The calls of one client keep their order while leaders fail (guarantee 12). */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { sized } from "../harness/size";

const CALLERS = 32;
const KILLS = sized(2, 10);
/** Longer than any election, so that no call times out. */
const TIMEOUT_MS = 60_000;
const TEST_MS_MAX = 180_000;

test(
  `concurrent calls on one key take effect in order through ${KILLS} leader kills`,
  () =>
    withCluster({}, async (cluster) => {
      await cluster.caughtUp();
      const endpoints = cluster.nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
      const client = createClient({ endpoints, timeoutMs: TIMEOUT_MS });
      const calls = [
        ...Array(12).fill(() => client.increment("n")),
        () => client.update<number>("n", (count = 0) => count + 1),
      ];
      const wrong: string[] = [];
      let made = 0;
      let isOver = false;
      const call = async () => {
        while (!isOver) {
          const expected = ++made;
          const [written, item] = await Promise.all([
            calls[expected % calls.length](),
            expected % 5 === 0 ? client.get("n") : { value: expected },
          ]);
          if (written !== expected || item?.value !== expected) {
            wrong.push(`call ${expected} wrote ${written} and read ${item?.value}`);
          }
        }
      };
      const called = Promise.all(Array.from({ length: CALLERS }, call));
      const progress = () => {
        const wanted = made + 4 * CALLERS;
        return eventually("calls", TIMEOUT_MS, async () => made >= wanted || null);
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
        await called;
      }
      expect(wrong).toEqual([]);
      expect(await client.get("n")).toMatchObject({ value: made, version: made });
    }),
  TEST_MS_MAX,
);
