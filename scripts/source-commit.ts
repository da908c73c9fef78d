/** Identifies the source that a build is made from. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { COMMIT_LENGTH, findCommit } from "../src/program/process/version";

/** `SOURCE_COMMIT` serves builds without the repository, such as those of container images. */
export function sourceCommit(root: string): string {
  const given = process.env.SOURCE_COMMIT;
  if (given) return given.slice(0, COMMIT_LENGTH);
  const commit = findCommit(root) ?? "unknown";
  if (!existsSync(join(root, ".git")) || Bun.which("git") === null) return commit;
  const { exitCode } = Bun.spawnSync(["git", "diff", "--quiet", "HEAD"], { cwd: root });
  return exitCode === 1 ? `${commit}.dirty` : commit;
}
