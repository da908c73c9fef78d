/**
 * Selects the program under test. `BALSA_TEST_EXECUTABLE` names a binary for all nodes and
 * commands, as an absolute path or relative to the project's root. The default is the source.
 */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { projectRoot } from "../../architecture/source";

export type BuildKind = "native" | "ordinary";

/** The executable that runs the source. */
export const LAUNCHER = join(projectRoot, "src/balsa.sh");
export const SOURCE_ENTRY = join(projectRoot, "src/balsa.ts");
export const EXECUTABLE = resolve(projectRoot, process.env.BALSA_TEST_EXECUTABLE || LAUNCHER);
if (!existsSync(EXECUTABLE)) {
  throw new Error(`BALSA_TEST_EXECUTABLE: ${EXECUTABLE} does not exist (npm run build:binary)`);
}

const kinds = new Map<string, BuildKind>([[LAUNCHER, "ordinary"]]);

/** Returns the kind that an executable's `--version` names. */
export function kindOf(executable: string): BuildKind {
  const version = () => execFileSync(executable, ["--version"], { env: {} });
  const kind = kinds.get(executable) ?? (version().includes("(native)") ? "native" : "ordinary");
  kinds.set(executable, kind);
  return kind;
}

/** Returns the kind that the log of one run names, or null if it shows no complete startup. */
export function kindInLog(log: string): BuildKind | null {
  if (/ build=native\b|"build":"native"/.test(log)) return "native";
  return / serving \||:"serving"/.test(log) ? "ordinary" : null;
}
