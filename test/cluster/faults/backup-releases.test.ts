/** The last release restores a backup that this version has written. */
import { expect, test } from "bun:test";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { checkOutVersion, hasVersion, KEEP_LEVEL, upgradeNodes } from "../harness/earlier-version";

const TTL_MS = 3_600_000;

const createClientFor = (cluster: Cluster) =>
  createClient({ endpoints: [`127.0.0.1:${cluster.node(1).apiPort}`] });

/** Writes one of each kind of state. Only the history keeps the value `obsolete`. */
async function fill(cluster: Cluster): Promise<string> {
  const client = createClientFor(cluster);
  const { lease } = await client.leases.grant(TTL_MS);
  await client.set("k/leased", 1, { lease });
  await client.set("k/timed", 2, { ttlMs: TTL_MS });
  await client.set("k/overwritten", "obsolete");
  await client.set("k/overwritten", 3);
  await client.set("k/deleted", "obsolete");
  await client.delete("k/deleted");
  for (const command of [
    "role set reader --read k/",
    "add worker --write w/",
    "grant-role worker reader",
  ]) {
    expect((await balsa(cluster.nodes, ["auth", ...command.split(" ")])).code).toBe(0);
  }
  return lease;
}

/** Reads the state, with each remaining TTL reduced to whether it exists. */
async function readState(cluster: Cluster, lease: string) {
  const client = createClientFor(cluster);
  const items = await Array.fromAsync(client.list({ prefix: "k/" }));
  const { keys, ttl_ms } = await client.leases.get(lease);
  const get = async (path: string): Promise<unknown> => {
    const response = await fetch(`http://127.0.0.1:${cluster.node(1).apiPort}${path}`);
    // An etag is computed, and the previous release has none.
    return JSON.parse(await response.text(), (name, value) =>
      name === "etag" ? undefined : value,
    );
  };
  return {
    items: items.map(({ expires_in_ms, ...item }) => ({ ...item, hasTtl: !!expires_in_ms })),
    lease: { keys, ttl_ms },
    accounts: await get("/v1/auth/accounts"),
    roles: await get("/v1/auth/roles"),
  };
}

test.skipIf(!hasVersion(PREVIOUS_RELEASE))(
  `${PREVIOUS_RELEASE} restores a backup without history`,
  async () => {
    const version = checkOutVersion(PREVIOUS_RELEASE);
    using _ = { [Symbol.dispose]: () => rmSync(version, { recursive: true }) };
    // A new cluster would start at the highest level, whose backups that release cannot read.
    await withCluster({ size: 1, version, flags: KEEP_LEVEL }, async (cluster) => {
      await upgradeNodes(cluster);
      const lease = await fill(cluster);
      const expected = await readState(cluster, lease);
      expect(expected.items.map(({ hasTtl }) => hasTtl)).toEqual([false, false, true]);
      expect(JSON.stringify(expected.accounts)).toContain("reader");
      const file = join(cluster.folder, "new.backup");
      expect((await balsa(cluster.nodes, ["backup", file])).code).toBe(0);
      const text = readFileSync(file, "latin1");
      expect(text).toContain("k/overwritten");
      expect(text).not.toContain("obsolete");

      await withCluster({ size: 1, version, flags: ["--restore", file] }, async (restored) => {
        expect(await readState(restored, lease)).toEqual(expected);
      });
    });
  },
);
