/** Runs a program to its end. */
type Options = Pick<
  Bun.SpawnOptions.OptionsObject<"ignore", "pipe", "pipe">,
  "cwd" | "env" | "timeout"
>;

/**
 * Does not block, as `Bun.spawnSync` does: a program that never ends would hold up the whole run,
 * for no time limit could end its test.
 */
export async function runProgram(command: readonly string[], options: Options = {}) {
  const child = Bun.spawn([...command], {
    ...options,
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [stdout, stderr, exitCode] = await Promise.all([
    child.stdout.text(),
    child.stderr.text(),
    child.exited,
  ]);
  return { exitCode, stderr, stdout };
}
