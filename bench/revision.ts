/** Checks out and builds revisions of this repository. */
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const projectRoot = join(import.meta.dir, "..");
const LOCKFILE = "package-lock.json";

function run(command: readonly string[], folder = projectRoot): string {
  const { exitCode, stderr, stdout } = Bun.spawnSync([...command], { cwd: folder });
  if (exitCode !== 0) throw new Error(`${command.join(" ")}: ${stderr.toString().trim()}`);
  return stdout.toString().trim();
}

/**
 * Runs `work` on a checkout of `revision` without packages. The checkout is removed afterwards,
 * even if the process exits early. Throws if the revision does not exist.
 */
export async function withRevision<Result>(
  revision: string,
  work: (folder: string) => Promise<Result>,
): Promise<Result> {
  const commit = run(["git", "rev-parse", "--verify", `${revision}^{commit}`]);
  const parent = mkdtempSync(join(tmpdir(), "balsa-revision-"));
  const folder = join(parent, "revision");
  const remove = () => {
    // This fails if the checkout failed, which has already been reported.
    Bun.spawnSync(["git", "worktree", "remove", "--force", folder], { cwd: projectRoot });
    rmSync(parent, { recursive: true, force: true });
  };
  process.once("exit", remove);
  try {
    run(["git", "worktree", "add", "--detach", folder, commit]);
    return await work(folder);
  } finally {
    process.off("exit", remove);
    remove();
  }
}

/** Provides the packages in `folder`'s lockfile. Runs npm only if it differs from ours. */
export function installPackages(folder: string): void {
  const readLockfile = (root: string): Buffer => readFileSync(join(root, LOCKFILE));
  if (readLockfile(folder).equals(readLockfile(projectRoot))) {
    symlinkSync(join(projectRoot, "node_modules"), join(folder, "node_modules"));
  } else run(["npm", "ci", "--no-audit", "--no-fund"], folder);
}

/** Builds this tree's native binary, and returns its path. */
export const buildNativeBinary = (): string =>
  run([process.execPath, "scripts/build-binary.ts", "--native"]);

/** Builds a checkout's package, which contains the client as users get it. */
export function buildPackage(folder: string): void {
  run(["npm", "run", "build"], folder);
}
