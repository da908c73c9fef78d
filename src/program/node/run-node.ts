/** Starts a node. It listens for signals before it loads the rest, because that takes a while. */
import { listenForStop } from "../process/stop-signals";

/** Runs the node program with arguments that exclude the program name. Returns the exit code. */
export async function runNode(args: readonly string[]): Promise<number> {
  // An interrupted recovery must not exit with 0, which would report success.
  if (args[0] !== "recover") listenForStop();
  const { runNodeProgram } = await import("./node-program");
  return runNodeProgram(args);
}
