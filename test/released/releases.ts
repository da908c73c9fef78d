/** What this folder has recorded of each release. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** The commits of all releases, oldest first. The data of each must open. */
export const RELEASES = [
  "30e57bf",
  "4782e54",
  "1af1e7d",
  "4238fe7",
  "1a09a4d",
  "cb4e5fd",
  "b1bc7a9",
  "0270790",
  "00b3146",
  "9db5eb1",
  "4766290",
  "4f4e4f4",
  "7115b8d",
  "b00c708",
] as const;
export type Release = (typeof RELEASES)[number];

/** The only release whose nodes, clients and programs must work with the current code. */
export const PREVIOUS_RELEASE: Release = RELEASES[RELEASES.length - 1];

/** The releases between 1a09a4d and the newest. They write the same formats as those two. */
export const RELEASES_WITH_SAME_FORMATS = RELEASES.slice(RELEASES.indexOf("1a09a4d") + 1, -1);

/** The releases that have `balsa export`. */
export const RELEASES_WITH_EXPORTS = RELEASES.slice(RELEASES.indexOf("1af1e7d"));

/** Unpacks an archive of this folder into a temporary one, which is removed on disposal. */
export async function extract(archive: string) {
  const folder = mkdtempSync(join(tmpdir(), "balsa-released-"));
  const bytes = readFileSync(join(import.meta.dir, `${archive}.tar.zst`));
  await new Bun.Archive(Bun.zstdDecompressSync(bytes)).extract(folder);
  return { folder, [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
}

/**
 * Unpacks an archive that describes its contents in `expected.json`. That of a release holds the
 * directories `d/1` to `d/3` of one cluster, and `backup.balsa`.
 */
export async function unpack<Expected>(archive: string) {
  const data = await extract(archive);
  const expected: Expected = JSON.parse(readFileSync(join(data.folder, "expected.json"), "utf8"));
  return { ...data, expected };
}
