/** Compiles a program and the Bun runtime into one executable. */
import { join } from "node:path";
import { NODE_ENV } from "./build-program";

export interface CompileOptions {
  readonly entry: string;
  readonly outfile: string;
  /** Compiles to machine code for this platform, with Bun's experimental compiler. */
  readonly isNative: boolean;
  /** More flags of `bun build`. */
  readonly flags?: readonly string[];
}

/** Precompiled bytecode halves the startup time. Top-level `await` requires the ESM format. */
const ORDINARY_FLAGS = ["--bytecode", "--format=esm"];
/** Bounds checks cost up to a tenth more CPU time. `proof-checks` would cost at least half. */
const NATIVE_FLAGS = ["--aot", "--aot-harden=bounds-checks"];

const root = join(import.meta.dir, "..");

/** Returns the compiler's warnings and other output, and throws with them if it fails. */
export function compile({ entry, flags = [], isNative, outfile }: CompileOptions): string {
  const command = [
    ...[process.execPath, "build", "--compile", "--minify-syntax"],
    ...(isNative ? NATIVE_FLAGS : ORDINARY_FLAGS),
    // Do not load settings from the working directory, which belongs to another project.
    ...["--no-compile-autoload-dotenv", "--no-compile-autoload-bunfig"],
    ...["--define", `process.env.NODE_ENV=${NODE_ENV}`],
    ...["--define", `BUILD_IS_NATIVE=${isNative}`],
    ...[entry, ...flags, "--outfile", outfile],
  ];
  const { exitCode, stderr, stdout } = Bun.spawnSync(command, { cwd: root });
  const output = `${stdout}${stderr}`;
  if (exitCode !== 0) throw new Error(`${entry} cannot be compiled:\n${output}`);
  return output;
}

/** Returns the warnings in the output of `compile` that concern the files of a folder. */
export const findWarnings = (output: string, folder: string): readonly string[] =>
  output.split("\n\n").filter((text) => text.includes(`at ${folder}/`));
