/** Tests transactions, historical reads and compaction on real processes. */
import { expect, test } from "bun:test";
import { createClient, isClientError } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";

const createClientFor = ({ nodes }: Pick<Cluster, "nodes">) =>
  createClient({
    endpoints: nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`),
    timeoutMs: EVENT_MS_MAX,
  });

test("a revision reads the same on every node, through restarts, until it is compacted", () =>
  withCluster({ flags: ["--election-timeout", "2s"] }, async (cluster) => {
    const client = createClientFor(cluster);
    const each = cluster.nodes.map((node) => createClientFor({ nodes: [node] }));
    const first = await client.txn({
      if: [{ prefix: "account/", exists: false }],
      then: [
        { set: "account/from", value: 10 },
        { set: "account/to", value: 0 },
      ],
    });
    expect(first.succeeded).toBe(true);
    const moved = await each[1]?.txn({
      if: [
        { key: "account/from", mod_revision: first.revision },
        { key: "account/to", lt: { value: 1 } },
      ],
      then: [
        { set: "account/from", value: 7 },
        { set: "account/to", value: 3 },
        { get: "account/from" },
      ],
    });
    expect(moved?.results).toMatchObject([{ version: 2 }, { version: 2 }, { item: { value: 7 } }]);
    await client.delete("account/from");

    const sums = async (revision: number) => {
      const pages = await Promise.all(
        each.map((one) => one.page({ prefix: "account/", revision })),
      );
      return pages.map(({ items }) => items.map(({ value }) => value));
    };
    const before = async () => {
      expect(await sums(first.revision)).toEqual(Array(3).fill([10, 0]));
      expect(await sums(first.revision + 1)).toEqual(Array(3).fill([7, 3]));
      for (const one of each) {
        const { items } = await one.history("account/from");
        expect(items.map(({ type }) => type)).toEqual(["delete", "set", "set"]);
      }
    };
    await before();
    await client.snapshot();
    for (const node of cluster.nodes) {
      await node.kill();
      node.start();
      await cluster.catchesUp(node);
    }
    await before();

    await client.compact(first.revision + 1);
    for (const one of each) {
      const error = await one
        .get("account/from", { revision: first.revision })
        .catch((thrown) => thrown);
      expect(isClientError(error, "compacted") && error.facts.compactedRevision).toBe(
        first.revision + 1,
      );
      expect((await one.get("account/from", { revision: first.revision + 1 }))?.value).toBe(7);
    }
  }));

test("a transaction that fails at its last operation changes nothing", () =>
  withCluster({}, async (cluster) => {
    const client = createClientFor(cluster);
    const first = await client.txn({ then: [{ set: "account/from", value: 10 }] });
    const refused = await client
      .txn({
        then: [
          { set: "account/from", value: 7 },
          { delete_prefix: "account/old/" },
          { set: "account/to", value: 3, lease: "404" },
        ],
      })
      .catch((thrown) => thrown);
    expect(isClientError(refused, "lease_not_found")).toBe(true);
    // A failed transaction consumes no revision.
    expect((await client.set("after", 1)).revision).toBe(first.revision + 1);
    await cluster.caughtUp();
    for (const node of cluster.nodes) {
      const { items } = await createClientFor({ nodes: [node] }).page({ prefix: "account/" });
      expect(items).toMatchObject([
        { key: "account/from", value: 10, mod_revision: first.revision, version: 1 },
      ]);
    }
  }));
