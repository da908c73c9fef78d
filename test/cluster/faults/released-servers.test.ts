/** One client uses a node of each release, and follows its upgrade without a restart. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { type Client, createClient } from "../../../src/client";
import type { Fetch } from "../../../src/client/http/runtime";
import { RELEASES } from "../../released/releases";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { checkOutVersion, hasVersion } from "../harness/earlier-version";

const VALUES = Array.from({ length: 20 }, (_, at) => at);

async function useKeys(client: Client): Promise<void> {
  await Promise.all(VALUES.map((value) => client.set(`key-${value}`, value)));
  await Promise.all(VALUES.map((value) => client.set("hot", value)));
  expect((await client.get("hot"))?.value).toBe(VALUES.at(-1));
}

async function useLocksAndQueue(client: Client): Promise<void> {
  const held = [1, 2, 3].map((value) => client.lock("lock", () => value));
  expect(await Promise.all(held)).toEqual([1, 2, 3]);
  const queue = client.queue("queue");
  await queue.addMany(VALUES.map((value) => ({ value })));
  const done = new Set();
  const worker = await queue.work(({ value }) => done.add(value), { concurrency: 8 });
  await eventually("all jobs", EVENT_MS_MAX, async () => done.size === VALUES.length || null);
  await worker.close();
}

for (const release of RELEASES) {
  test.skipIf(!hasVersion(release))(
    `the client works with ${release} and its upgrade`,
    async () => {
      const version = checkOutVersion(release);
      using _ = { [Symbol.dispose]: () => rmSync(version, { recursive: true }) };
      await withCluster({ size: 1, version }, async (cluster) => {
        const node = cluster.node(1);
        let bodies = "";
        const statuses = new Set<number>();
        const recording: Fetch = async (url, init) => {
          bodies += init.body;
          const response = await fetch(url, init);
          statuses.add(response.status);
          return response;
        };
        const endpoints = [`127.0.0.1:${node.apiPort}`];
        const client = createClient({ endpoints, surroundings: { fetch: recording } });
        const hasTransactions = release !== RELEASES[0];
        await useKeys(client);
        if (hasTransactions) await useLocksAndQueue(client);

        await node.stop();
        const flags = ["--upgrade", "manual", "--max-txn-ops", "8"];
        await cluster.catchesUp(cluster.restarted(node, { flags, version: undefined }));
        await client.get("hot");
        statuses.clear();
        await useKeys(client);
        if (hasTransactions) await useLocksAndQueue(client);

        await client.finishUpgrade();
        bodies = "";
        await useKeys(client);
        await useLocksAndQueue(client);
        expect(bodies).toContain('"lookup"');
        expect([...statuses].filter((status) => status >= 400)).toEqual([]);
      });
    },
  );
}
