/** The windows of a rate limit are replicated state. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { TEST_MS_MAX } from "../../support/timeouts";
import { sameContents } from "../harness/bulk";
import { type Cluster, withCluster } from "../harness/cluster";
import { installsOf, leaveBehind } from "../harness/left-behind";

const PER_HOUR = { limit: 10, windowMs: 3_600_000 };
const PER_DAY = { limit: 100, windowMs: 86_400_000 };

/** Counts one call in each window, and returns what remains of both limits. */
async function count(cluster: Cluster): Promise<number[]> {
  const endpoints = cluster.nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
  const client = createClient({ endpoints, timeoutMs: 30_000 });
  const calls = [PER_HOUR, PER_DAY, PER_DAY].map((limit) => client.rateLimit("k", limit));
  const [hour, , day] = await Promise.all(calls);
  expect([hour.resetMs <= PER_HOUR.windowMs, day.resetMs > PER_HOUR.windowMs]).toEqual([
    true,
    true,
  ]);
  return [hour.remaining, day.remaining];
}

test(
  "two windows of one key survive a snapshot transfer, a restart and a restore",
  () =>
    withCluster({}, async (cluster) => {
      expect(await count(cluster)).toEqual([9, 98]);
      const [follower] = cluster.others(await cluster.leader());
      await leaveBehind(cluster, follower);
      expect(await count(cluster)).toEqual([8, 96]);
      follower.start();
      await cluster.catchesUp(follower);
      expect(installsOf(follower)).toBeGreaterThan(0);
      await sameContents(cluster);

      await Promise.all(cluster.nodes.map((node) => node.kill()));
      cluster.start();
      expect(await count(cluster)).toEqual([7, 94]);
      await cluster.caughtUp();
      await sameContents(cluster);

      const path = join(cluster.folder, "balsa.backup");
      await Bun.write(path, await fetch(`http://127.0.0.1:${follower.apiPort}/v1/backup`));
      await withCluster({ size: 1, flags: ["--restore", path] }, async (restored) => {
        expect(await count(restored)).toEqual([6, 92]);
      });
    }),
  TEST_MS_MAX,
);
