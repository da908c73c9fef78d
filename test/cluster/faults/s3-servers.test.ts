/** The whole cycle of backups against the S3 servers that docs/reference/platforms.md names. */
import { expect, test } from "bun:test";
import { codeBlockOf } from "../../support/markdown";
import { hasPrograms } from "../../support/requirements";
import { seededRandom } from "../../support/seeded-random";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { balsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import { limitMinioAccount, minio, rclone, seaweedfs, withS3Server } from "../harness/s3-servers";

const SERVERS = [
  ["SeaweedFS", seaweedfs, hasPrograms({ weed: "seaweedfs" }, "conda-forge")],
  ["rclone", rclone, hasPrograms({ rclone: "rclone" }, "conda-forge")],
] as const;
const LOCATIONS = ["s3://backups/balsa", "s3://backups/prod//a b+ü%41&c//"];
const TEST_MS_MAX = 300_000;

const random = seededRandom("s3-servers");
/** These 20 MB do not compress, so an upload has three parts. */
const VALUES = Array.from({ length: 20 }, () =>
  new Uint8Array(1_000_000).map(() => random.below(256)),
);

async function backUpAndRestore(nodes: NamedNodes, location: string): Promise<void> {
  const schedule = ["--backup-to", location, "--backup-every", "1s", "--backup-keep", "2"];
  nodes.flagsOf = () => schedule;
  nodes.start("abc");
  const lost = await nodes.settled("abc");
  const client = nodes.client("abc");
  for (const [at, value] of VALUES.entries()) await client.set(`large/${at}`, value);

  const list = async () =>
    JSON.parse((await balsa([], ["backup", "list", location, "--json"])).out).backups;
  for (const value of ["first", "second", "last"]) {
    const { revision } = await client.set("key", value);
    await eventually(`two backups up to revision ${revision}`, EVENT_MS_MAX, async () => {
      const backups = await list();
      return (backups.length <= 2 && backups[0].revision === revision) || null;
    });
  }
  for (const name of "abc") expect(nodes.node(name).log()).not.toContain("backup failed");
  // After a slow upload, a follower may still be storing another backup of the same revision.
  for (const name of "abc") await nodes.wipe(name);
  const [{ file: newest }] = await list();
  for (const path of [location, `${location}/`, newest]) {
    const { err, out } = await balsa([], ["backup", "verify", path, "--json"]);
    expect(err).toBe("");
    expect(JSON.parse(out)).toMatchObject({ file: newest, keys: VALUES.length + 1 });
    expect(JSON.parse(out).bytes).toBeGreaterThan(20_000_000);
  }

  nodes.start("abc");
  await eventually("the nodes to wait for the operator", EVENT_MS_MAX, async () => {
    const response = await fetch(`${nodes.urlOf("a")}/readyz`);
    return (await response.text()).includes("--backup-to has a backup of cluster") || null;
  });
  for (const name of "abc") await nodes.node(name).kill();
  nodes.flagsOf = () => [...schedule, "--restore", location];
  nodes.start("abc");
  expect((await nodes.settled("abc")).cluster_id).not.toBe(lost.cluster_id);
  expect((await nodes.client("abc").get("key"))?.value).toBe("last");
  expect((await nodes.client("abc").get("large/19"))?.value).toEqual(VALUES[19]);
}

for (const [name, launcher, isInstalled] of SERVERS) {
  test.skipIf(!isInstalled).each(LOCATIONS)(
    `${name} retains, lists, verifies and restores backups at %s`,
    (location) =>
      withS3Server(launcher, () => NamedNodes.run((nodes) => backUpAndRestore(nodes, location))),
    TEST_MS_MAX,
  );
}

test.skipIf(!hasPrograms({ minio: "minio-server", mc: "minio-client" }, "conda-forge"))(
  "MinIO does the same for an account with the manual's policy, and denies other prefixes",
  () =>
    withS3Server(minio, () =>
      NamedNodes.run(async (nodes) => {
        const policy = codeBlockOf("docs/operations/backup.md", "json");
        limitMinioAccount(policy.replaceAll("my-bucket", "backups"), nodes.folder);
        const { err } = await balsa([], ["backup", "list", "s3://backups/other"]);
        expect(err).toContain("AccessDenied");
        await backUpAndRestore(nodes, "s3://backups/balsa");
      }),
    ),
  TEST_MS_MAX,
);
