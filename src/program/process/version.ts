/** The version of this build: the release, and the commit that it was built from. */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import packageJson from "../../../package.json";

/** Defined only in the binary, by `scripts/build-binary.ts`. */
declare const BUILD_COMMIT: string | undefined;
/** Defined only in a binary, by `scripts/compile.ts`. */
declare const BUILD_IS_NATIVE: boolean | undefined;

/** Where `scripts/build.ts` records the commit for the npm package, which has no repository. */
export const COMMIT_FILE = "dist/commit";
/** The number of hexadecimal digits that identify a commit. */
export const COMMIT_LENGTH = 10;

function readLine(path: string): string | null {
  try {
    return readFileSync(path, "utf8").trim();
  } catch {
    // Each kind of installation lacks the files of the others.
    return null;
  }
}

/** Reads Git's files directly, because starting `git` would delay every command. */
function readCheckedOutCommit(root: string): string | null {
  // In a worktree, `.git` is a file that names the folder, and the branches are in another one.
  const folder = resolve(root, readLine(join(root, ".git"))?.replace("gitdir: ", "") ?? ".git");
  const head = readLine(join(folder, "HEAD"));
  if (!head?.startsWith("ref: ")) return head;
  const branch = head.slice("ref: ".length);
  const common = resolve(folder, readLine(join(folder, "commondir")) ?? ".");
  const findPacked = () =>
    readLine(join(common, "packed-refs"))
      ?.split("\n")
      .find((line) => line.endsWith(` ${branch}`));
  return readLine(join(common, branch)) ?? findPacked() ?? null;
}

/** Bun installs a Git URL without `.git`, and ends this file with the commit. */
const readBunTag = (root: string): string | undefined =>
  readLine(join(root, ".bun-tag"))?.match(/[0-9a-f]{7,}$/)?.[0];

/** Returns the commit of the checkout or package at `root`, or null if it is unknown. */
export const findCommit = (root: string): string | null =>
  (readCheckedOutCommit(root) ?? readBunTag(root))?.slice(0, COMMIT_LENGTH) ??
  readLine(join(root, COMMIT_FILE));

/** In an application's bundle, the folders above this module belong to that application. */
const isBundled = !import.meta.path.endsWith("/src/program/process/version.ts");

/** The abbreviated commit, followed by `.dirty` if a build had uncommitted changes. */
export const COMMIT: string =
  typeof BUILD_COMMIT === "string"
    ? BUILD_COMMIT
    : ((isBundled ? null : findCommit(join(import.meta.dir, "../../.."))) ?? "unknown");

/** A semantic version with the commit as build metadata, such as `0.4.0+5d41402abc`. */
export const VERSION: string = `${packageJson.version}+${COMMIT}`;

/** Whether this is the native binary, which was compiled to machine code at build time. */
export const IS_NATIVE: boolean = typeof BUILD_IS_NATIVE === "boolean" && BUILD_IS_NATIVE;

/** What `--version` prints. */
export const VERSION_LINE: string = IS_NATIVE ? `${VERSION} (native)` : VERSION;
