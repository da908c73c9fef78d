/** Runs a step of a build, and returns its output. Throws with all output if the step fails. */
export function runProgram(cwd: string, ...command: string[]): string {
  const { exitCode, stderr, stdout } = Bun.spawnSync(command, { cwd });
  if (exitCode !== 0) throw new Error(`${command.join(" ")} failed: ${stdout}${stderr}`);
  return stdout.toString();
}
