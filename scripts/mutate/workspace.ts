/** The temporary copy of the repository in which the mutants run, and its saved progress. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../test/architecture/source";
import { instrument } from "./instrument";
import type { Progress } from "./search";
import type { Mutant } from "./sites";

const PROGRESS_FILE = "progress.json";

/** Copies the working tree with its uncommitted changes, and instruments it. Returns its path. */
export function createWorkspace(mutants: readonly Mutant[]): string {
  const root = fs.mkdtempSync(join(tmpdir(), "balsa-mutate-"));
  const command = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const paths = execFileSync("git", command, { cwd: projectRoot, encoding: "utf8" }).split("\0");
  for (const path of [...paths.filter((path) => path !== ""), "dist"]) {
    const source = join(projectRoot, path);
    if (fs.existsSync(source)) fs.cpSync(source, join(root, path), { recursive: true });
  }
  fs.symlinkSync(join(projectRoot, "node_modules"), join(root, "node_modules"));
  fs.mkdirSync(join(root, "tmp"));
  const switchPath = join(root, "scripts/mutate/switch.ts");
  for (const [path, ofFile] of Map.groupBy(mutants, (mutant) => join(root, mutant.path))) {
    fs.writeFileSync(path, instrument(fs.readFileSync(path, "utf8"), ofFile, switchPath));
  }
  return root;
}

/** Saves the progress atomically. */
export function saveProgress(root: string, progress: Progress): void {
  const path = join(root, PROGRESS_FILE);
  fs.writeFileSync(`${path}.new`, JSON.stringify(progress));
  fs.renameSync(`${path}.new`, path);
}

/** Reads the saved progress. Throws if `root` is not a workspace. */
export function loadProgress(root: string): Progress {
  return JSON.parse(fs.readFileSync(join(root, PROGRESS_FILE), "utf8"));
}
