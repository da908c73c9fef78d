/** Checks out an earlier version of Balsa from this repository's history. */
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { requires } from "../../support/requirements";

const run = (command: readonly string[], cwd: string) =>
  Bun.spawnSync([...command], { cwd, stdin: "ignore", stdout: "pipe", stderr: "pipe" });

/** Whether `commit` is available. A shallow clone or a copy without `.git` lacks it. */
export const hasVersion = (commit: string): boolean =>
  requires(
    run(["git", "cat-file", "-e", `${commit}^{commit}`], projectRoot).success,
    `the Git history of this clone lacks ${commit} (git fetch --unshallow)`,
  );

/**
 * Extracts `commit` into a new folder, ready to run, and returns its path. Reuses the installed
 * packages if possible. Throws if `git` or `npm` fails.
 */
export function checkOutVersion(commit: string): string {
  const folder = mkdtempSync(join(tmpdir(), `balsa-${commit}-`));
  const must = (command: readonly string[], cwd: string) => {
    const { stderr, success } = run(command, cwd);
    if (!success) throw new Error(`${command.join(" ")}: ${stderr}`);
  };
  const archive = `${folder}.tar`;
  try {
    must(["git", "archive", "--output", archive, commit], projectRoot);
    must(["tar", "-xf", archive, "-C", folder], folder);
  } finally {
    rmSync(archive, { force: true });
  }
  symlinkSync(join(projectRoot, "node_modules"), join(folder, "node_modules"));
  if (run([process.execPath, "src/main.ts", "--help"], folder).success) return folder;
  rmSync(join(folder, "node_modules"));
  // The nodes run from source on this Bun, so they need neither a build nor the tools for one.
  must(["npm", "ci", "--omit=dev", "--ignore-scripts", "--prefer-offline", "--no-audit"], folder);
  return folder;
}
