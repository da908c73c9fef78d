/** Runs a load generator to completion. */

/** The output and CPU time of a successful run. */
export interface ProgramOutput {
  readonly output: string;
  readonly cpuSeconds: number;
}

/** Runs a command. Throws with its output if the exit code is not 0. */
export async function runToCompletion(command: readonly string[]): Promise<ProgramOutput> {
  const child = Bun.spawn([...command], { stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [output, stderrText, exitCode] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  if (exitCode !== 0) {
    throw new Error(`${command[0]} exited ${exitCode}: ${stderrText || output}`);
  }
  const microseconds = child.resourceUsage()?.cpuTime.total ?? 0n;
  return { output, cpuSeconds: Number(microseconds) / 1e6 };
}
