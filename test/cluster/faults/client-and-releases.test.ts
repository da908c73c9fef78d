/** The client checks every field of a response, also of nodes of earlier releases. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { createClient } from "../../../src/client";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { checkOutVersion, hasVersion } from "../harness/earlier-version";

const bytes = new Uint8Array([255, 0]);

async function first(events) {
  for await (const event of events) return event;
}

async function callsOfBothReleases(client) {
  await client.set("a", bytes);
  expect((await client.get("a")).value).toEqual(bytes);
  expect((await client.page({ prefix: "a" })).items).toMatchObject([{ value: bytes }]);
  expect((await client.page({ prefix: "a", keysOnly: true })).items).toHaveLength(1);
  expect((await client.delete("a")).deleted).toBe(true);
  expect((await client.log()).items.at(-1)).toMatchObject({ key: "a" });
  expect((await client.status()).nodes).toHaveLength(3);
  expect((await client.members.list()).members).toHaveLength(3);
  const { inspection } = client;
  const { node } = await client.snapshot();
  expect(await inspection.machines()).toMatchObject({ node });
  expect(await inspection.live()).toMatchObject({ node });
  expect(await first(inspection.followLive())).toMatchObject({ node });
  expect(await inspection.why()).toMatchObject({ node });
  expect((await inspection.transitions()).items[0]).toMatchObject({ node });
  expect((await inspection.chart()).chart).toBe("raft");
}

async function callsOfSecondRelease(client) {
  const then = [{ set: "b", value: 1 }, { then: [{ get: "b" }, { list: "b" }] }, { delete: "c" }];
  const { results, revision } = await client.txn({ then });
  expect(results).toHaveLength(3);
  expect((await client.history("a")).items).toMatchObject([{ type: "delete" }, { type: "set" }]);
  const watch = client.watch({ key: "b", from: revision, previous: true });
  expect((await first(watch)).events).toMatchObject([{ value: 1, previous: null }]);
  await client.lock("job", async (token) => {
    expect((await client.lockQueue("job")).holder).toMatchObject({ token });
    expect(await first(client.leaders("job"))).toMatchObject({ token });
    const [{ lease }] = (await client.leases.list()).items;
    expect(await client.leases.renew(lease)).toMatchObject({ lease });
  });
  expect((await client.compact(revision)).compacted_revision).toBe(revision);
  expect((await client.accounts.add({ name: "worker" })).proof).toBe("token");
  expect((await client.accounts.list()).items).toHaveLength(1);
  expect((await client.accounts.own()).enabled).toBe(false);
}

for (const [release, level, calls] of [
  ["30e57bf", 0, [callsOfBothReleases]],
  ["4782e54", HISTORY_LEVEL, [callsOfBothReleases, callsOfSecondRelease]],
] as const) {
  test.skipIf(!hasVersion(release))(
    `the client accepts the responses of release ${release}`,
    async () => {
      const version = checkOutVersion(release);
      try {
        await withCluster({ version }, async (cluster) => {
          const { apiPort } = await cluster.leader();
          const client = createClient({ endpoints: [`127.0.0.1:${apiPort}`] });
          // A new cluster of an earlier release keeps no history until it has raised its level.
          await eventually("the release's level", EVENT_MS_MAX, async () =>
            ((await client.status()).level ?? 0) >= level ? true : null,
          );
          for (const call of calls) await call(client);
        });
      } finally {
        rmSync(version, { recursive: true });
      }
    },
    TEST_MS_MAX,
  );
}
