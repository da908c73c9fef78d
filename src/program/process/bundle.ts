/** Decides whether `balsa` runs its source or the bundle, whose bytecode starts much faster. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";

/** Where `scripts/build.ts` writes the bundle. */
export const BUNDLE_FILE = "dist/program/index.cjs";

/**
 * Returns the bundle of the package at the real path `root`, or null if it must run its source.
 * Only a copy that a package manager has installed uses the bundle. A clone never does, even if it
 * is linked into an application, because its source may have changed since the last build.
 */
export function findBundle(root: string): string | null {
  const isInstalled = basename(dirname(root)) === "node_modules" && !existsSync(join(root, ".git"));
  const bundle = join(root, BUNDLE_FILE);
  // Bun does not build a package from a Git URL until the user trusts it.
  return isInstalled && existsSync(bundle) ? bundle : null;
}
