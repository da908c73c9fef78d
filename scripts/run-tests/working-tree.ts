/** Reads the state that results belong to: the Git working tree and the settings. */
import { execFileSync } from "node:child_process";
import { lstatSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DURATIONS_FILE } from "./durations";

const git = (root: string, ...args: readonly string[]): string =>
  execFileSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: Number.MAX_SAFE_INTEGER });

const lsFiles = (root: string, ...which: readonly string[]): readonly string[] =>
  git(root, "ls-files", "-z", "--exclude-standard", ...which)
    .split("\0")
    .filter((path) => path !== "")
    .sort();

/** Returns the paths of all files that Git does not ignore, whether they are committed or not. */
export const listFiles = (root: string): readonly string[] => lsFiles(root, "--cached", "--others");

/** Whether the working tree is exactly this commit. */
export const isAtCommit = (root: string, commit: string): boolean =>
  git(root, "rev-parse", "HEAD").trim() === commit && git(root, "status", "--porcelain") === "";

/**
 * Returns a name that changes with the commit and with every uncommitted change. Recorded durations
 * affect no result, so they are left out.
 */
export function identifyTree(root: string): string {
  const changes = new Bun.CryptoHasher("sha256");
  changes.update(
    git(root, "diff", "HEAD", "--binary", "--no-ext-diff", "--", `:!${DURATIONS_FILE}`),
  );
  for (const path of lsFiles(root, "--others")) {
    changes.update(`\0${path}\0`);
    if (lstatSync(join(root, path)).isFile()) changes.update(readFileSync(join(root, path)));
  }
  return `${git(root, "rev-parse", "HEAD").slice(0, 10)}-${changes.digest("hex").slice(0, 10)}`;
}

/** Returns a suffix that changes with the variables that affect tests, or "" if none is set. */
export function identifySettings(env: Readonly<Record<string, string | undefined>>): string {
  const settings = Object.entries(env)
    .filter(([name]) => name.startsWith("BALSA_"))
    .sort();
  if (settings.length === 0) return "";
  return `-${Bun.CryptoHasher.hash("sha256", JSON.stringify(settings), "hex").slice(0, 10)}`;
}
