/** Listing the backups at a location, and choosing the latest. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDirectory } from "../../../src/platform/files";
import { listBackups, openRestore } from "../../../src/program/recovery/backups";
import { foldOf, snapshotOf } from "../../store/snapshots/snapshot-rig";
import { recordingLogger } from "../../support/recording-logger";
import { TestCli } from "../cli/command-line";

const root = mkdtempSync(join(tmpdir(), "balsa-listing-"));
afterAll(() => rmSync(root, { recursive: true }));

function folderWith(names: readonly string[]): string {
  const folder = mkdtempSync(join(root, "backups-"));
  for (const name of names) writeFileSync(join(folder, name), snapshotOf(foldOf(5)).bytes);
  return folder;
}

test("orders clusters by time, and the backups of one cluster by revision", async () => {
  const names = [
    "balsa-bb-01-000001-20260303T000000Z-r90-i99.backup",
    "balsa-aa-01-000008-20260301T000000Z-r8-i9.backup",
    "balsa-aa-01-000007-20300101T000000Z-r7-i8.backup",
  ];
  const folder = folderWith([...names, "balsa-notes", `${names[0]}.x.partial`]);
  const listed = await listBackups(folder, {});
  expect(listed.map(({ path }) => path)).toEqual(names.map((name) => join(folder, name)));
  expect(listed[0]).toMatchObject({ cluster: "bb", revision: 90, wallMs: Date.UTC(2026, 2, 3) });
});

test("a missing directory has no backups, and an unreadable one is an error", async () => {
  expect(await listBackups(join(root, "missing"), {})).toEqual([]);
  expect(existsSync(join(root, "missing"))).toBe(false);
  await expect(listBackups(join(folderWith(["file"]), "file"), {})).rejects.toThrow("ENOTDIR");
});

const OLD = "balsa-aa-01-000008-20260301T000000Z-r8-i9.backup";
const RESTORED = "balsa-bb-01-000001-20260303T000000Z-r90-i99.backup";
const EMPTY = "balsa-cc-01-000001-20260304T000000Z-r0-i2.backup";

test("backup list prints whole paths, and fails if there is no backup", async () => {
  const cli = new TestCli();
  const folder = folderWith([OLD, RESTORED]);
  const { out } = await cli.run(["backup", "list", folder], { columns: 40 });
  expect(out.split("\n")[1]?.split(/ +/)).toEqual([
    "2026-03-03T00:00:00Z",
    "bb",
    "90",
    join(folder, RESTORED),
  ]);
  expect(await cli.run(["backup", "list", folderWith([])])).toMatchObject({
    code: 1,
    err: expect.stringContaining("has no scheduled backups"),
  });
});

test("a directory stands for its latest backup, unless an older one has more writes", async () => {
  const verify = (names: string[]) => new TestCli().run(["backup", "verify", folderWith(names)]);
  expect((await verify([OLD, RESTORED])).out).toContain(`${RESTORED} restores`);
  const { code, err } = await verify([OLD, RESTORED, EMPTY]);
  expect(code).toBe(1);
  expect(err).toMatch(new RegExp(`${EMPTY}, but .*${RESTORED} has a higher revision`));
  expect((await verify([])).err).toContain("has no scheduled backups");
});

/** Returns the log of a restore from a directory with these files. */
async function restore(...names: string[]) {
  const { logger, take } = recordingLogger();
  const dataDirectory = folderWith([]);
  const config = { dataDirectory, mustRestore: true, restoreFile: folderWith(names) };
  await using _backup = await openRestore(config, new DataDirectory(dataDirectory), logger);
  return take().join();
}

const onDay = (cluster: string, day: number, revision: number) =>
  `balsa-${cluster}-01-00000${day}-2026030${day}T000000Z-r${revision}-i${revision}.backup`;

test("a cluster that follows another is the latest, even within a second", async () => {
  const [earlier, later] = [onDay("aa", 2, 8), onDay("bb", 2, 90)];
  expect(await restore(onDay("aa", 1, 7), earlier, later)).toMatch(
    new RegExp(`${later}: cluster bb follows cluster aa, .*${earlier}`),
  );
});

test("overlapping clusters have no latest backup until a third follows both", async () => {
  const [production, drill] = [onDay("aa", 3, 8), onDay("bb", 4, 91)];
  const names = [onDay("aa", 1, 7), onDay("bb", 2, 90), production, drill];
  await expect(restore(...names)).rejects.toThrow(
    new RegExp(`${drill}, .* same time .*${production}`),
  );
  expect(await restore(...names, onDay("cc", 5, 99))).toContain("cc follows cluster bb");
});

test.each(["by-hand", `${onDay("aa", 2, 5)}.gz`])(
  "%s is a candidate if it is ahead",
  async (name) => {
    await expect(restore(onDay("aa", 1, 0), name)).rejects.toThrow(`${name} may have later writes`);
    expect(await restore(RESTORED, name)).toContain(RESTORED);
  },
);

test("a location where a clone has stored backups has no latest one", async () => {
  const verify = (names: string[]) => new TestCli().run(["backup", "verify", folderWith(names)]);
  const named = (order: string, revision: number, writer: string) =>
    `balsa-aa-${order}-20260301T000000Z-r${revision}-i${revision}-w${writer}.backup`;
  const [first, ahead] = [named("01-000001", 8, "one"), named("01-000002", 50, "two")];
  const [behind, newest] = [named("02-000001", 8, "one"), named("02-000002", 60, "two")];
  expect((await verify([first, ahead])).out).toContain(`${ahead} restores`);
  const { code, err } = await verify([first, ahead, behind, newest]);
  expect(code).toBe(1);
  expect(err).toMatch(new RegExp(`${behind} does not continue .*${ahead}`));
  expect((await verify([first, ahead, behind, newest, RESTORED])).out).toContain(RESTORED);
});
