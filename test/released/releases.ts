/** What this folder has recorded of each release. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** The commits of all releases, oldest first. */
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
] as const;
export type Release = (typeof RELEASES)[number];

/** The releases between 1a09a4d and the newest. They write the same formats as those two. */
export const RELEASES_WITH_SAME_FORMATS = RELEASES.slice(RELEASES.indexOf("1a09a4d") + 1, -1);

/** The statements of the typed programs. A release's file has only those that it added. */
export function releasedStatements(releases: readonly Release[] = RELEASES): string[] {
  const read = (release: Release) =>
    readFileSync(join(import.meta.dir, `${release}.program.txt`), "utf8");
  return releases.flatMap((release) => read(release).split("\n")).filter((line) => line !== "");
}

/**
 * Unpacks a release's data into a temporary folder, which is removed on disposal. It holds the
 * directories `d/1` to `d/3` of one cluster, `backup.balsa`, and in `expected.json` what that
 * cluster returned.
 */
export async function unpack<Expected>(release: Release) {
  const folder = mkdtempSync(join(tmpdir(), "balsa-released-"));
  const bytes = readFileSync(join(import.meta.dir, `${release}.tar.zst`));
  await new Bun.Archive(Bun.zstdDecompressSync(bytes)).extract(folder);
  const expected: Expected = JSON.parse(readFileSync(join(folder, "expected.json"), "utf8"));
  return { folder, expected, [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
}
