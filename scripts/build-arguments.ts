/** The command line of the scripts that build a binary. */
import { exitOnHelp, exitWithUsage } from "./usage";

export interface BuildArguments {
  readonly isNative: boolean;
  /** Empty for this machine. */
  readonly targets: readonly string[];
}

/** Reads the arguments of an npm script, or exits with a usage error. */
export function readBuildArguments(script: string): BuildArguments {
  const usage = `usage: npm run ${script} [target], or npm run ${script} -- --native`;
  exitOnHelp(usage);
  const args = process.argv.slice(2);
  const isNative = args.includes("--native");
  const targets = args.filter((arg) => arg !== "--native");
  const problem = findProblem({ isNative, targets });
  return problem === null ? { isNative, targets } : exitWithUsage(problem, usage);
}

function findProblem({ isNative, targets }: BuildArguments): string | null {
  const option = targets.find((target) => target.startsWith("-"));
  if (option !== undefined) return `unknown option ${option}`;
  if (isNative && targets.length > 0)
    return "--native builds only for this machine: omit the target";
  // npm keeps an option that does not follow `--`, and passes it on as a variable.
  if (!isNative && process.env.npm_config_native) return "npm needs -- before --native";
  return null;
}
