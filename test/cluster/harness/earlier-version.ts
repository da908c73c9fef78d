/** Checks out an earlier version of Balsa from this repository's history. */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { requires } from "../../support/requirements";
import type { Cluster } from "./cluster";

/** It is outside the project, so that no import of a release can resolve to a current package. */
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "balsa-tests");
const LOCKFILE = "package-lock.json";

const run = (command: readonly string[], cwd: string) =>
  Bun.spawnSync([...command], { cwd, stdin: "ignore", stdout: "pipe", stderr: "pipe" });

function mustRun(command: readonly string[], cwd: string): void {
  const { stderr, success } = run(command, cwd);
  if (!success) throw new Error(`${command.join(" ")}: ${stderr}`);
}

/** Whether `commit` is available. A shallow clone or a copy without `.git` lacks it. */
export const hasVersion = (commit: string): boolean =>
  requires(
    run(["git", "cat-file", "-e", `${commit}^{commit}`], projectRoot).success,
    `the Git history of this clone lacks ${commit} (git fetch --unshallow)`,
  );

/** Returns a `node_modules` folder for a checkout's lockfile. Only the first call installs it. */
function installPackages(checkout: string): string {
  const hash = Bun.hash(readFileSync(join(checkout, LOCKFILE))).toString(16);
  const cached = join(CACHE, `${process.platform}-${process.arch}-${hash}`);
  const packages = join(cached, "node_modules");
  if (existsSync(cached)) return packages;
  mkdirSync(CACHE, { recursive: true });
  const partial = mkdtempSync(`${cached}-partial-`);
  try {
    for (const file of ["package.json", LOCKFILE])
      copyFileSync(join(checkout, file), join(partial, file));
    // The nodes run from source, so they need neither a build nor the tools for one.
    mustRun(
      ["npm", "ci", "--omit=dev", "--ignore-scripts", "--prefer-offline", "--no-audit"],
      partial,
    );
    mustRun(["npm", "rebuild", "bun", "--ignore-scripts=false"], partial);
    renameSync(partial, cached);
  } catch (error) {
    rmSync(partial, { recursive: true, force: true });
    // A test in another process may have finished the same installation first.
    if (!existsSync(cached)) throw error;
  }
  return packages;
}

/**
 * Extracts `commit` into a new folder, with the Bun and the packages of its own lockfile, and
 * returns its path. Throws if `git` or `npm` fails.
 */
export function checkOutVersion(commit: string): string {
  const folder = mkdtempSync(join(tmpdir(), `balsa-${commit}-`));
  const archive = `${folder}.tar`;
  try {
    mustRun(["git", "archive", "--output", archive, commit], projectRoot);
    mustRun(["tar", "-xf", archive, "-C", folder], folder);
  } finally {
    rmSync(archive, { force: true });
  }
  symlinkSync(installPackages(folder), join(folder, "node_modules"));
  return folder;
}

/** Checks out the previous release until the result is disposed. */
export function checkOutRelease() {
  const folder = checkOutVersion(PREVIOUS_RELEASE);
  const remove = () => rmSync(folder, { recursive: true });
  return { folder, program: `${folder}/src/balsa.sh`, [Symbol.dispose]: remove };
}

/**
 * Keeps an upgraded cluster at the level of the previous release, so that it can be rolled back.
 */
export const KEEP_LEVEL: readonly string[] = ["--upgrade", "manual"];

/** Restarts the nodes one at a time with the current version. */
export async function upgradeNodes(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) {
    const code = await node.stop();
    if (code !== 0) throw new Error(`node ${node.id} exited with ${code}`);
    await cluster.catchesUp(cluster.restarted(node, { version: undefined }));
  }
}
