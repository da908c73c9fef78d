/** How the npm scripts respond to `--help` and to wrong arguments. */
import { type ParseArgsOptionsConfig, parseArgs } from "node:util";
import { messageOf } from "../src/base/thrown";

/** Prints `usage` and exits with 0 if the arguments ask for help. */
export function exitOnHelp(usage: string): void {
  if (!process.argv.slice(2).some((arg) => arg === "--help" || arg === "-h")) return;
  console.log(usage);
  process.exit(0);
}

/** Prints the reason and the first line of `usage`, and exits with 2. */
export function exitWithUsage(reason: string, usage: string): never {
  console.error(`${reason}\n${usage.split("\n")[0]}`);
  process.exit(2);
}

/** Parses the arguments of a script that takes only options. Exits on `--help` or an error. */
export function readOptions<const Options extends ParseArgsOptionsConfig>(
  usage: string,
  options: Options,
) {
  exitOnHelp(usage);
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    return exitWithUsage(messageOf(error), usage);
  }
}
