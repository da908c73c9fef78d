/** Compiles a program that imports the package. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import packageJson from "../../package.json";
import { projectRoot } from "../architecture/source";
import { runProgram } from "../support/run-program";

/** The program that uses the names of the previous release's manual. */
export const PROGRAM = join(import.meta.dir, "program.slow.test.ts");

/** The source file of each entry point, by the name under which programs import it. */
export const SOURCES: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries<string | { bun?: string }>(packageJson.exports)
    // It is generated from the OpenAPI document, whose facts are in `surface.txt`.
    .filter(([path]) => path !== "./api")
    .map(([path, target]) => [
      join(packageJson.name, path),
      join(projectRoot, typeof target === "string" ? target : target.bun),
    ]),
);

/** The settings of a strict application. */
const SETTINGS = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noEmit: true,
  skipLibCheck: true,
  allowImportingTsExtensions: true,
  target: "ESNext",
  module: "ESNext",
  moduleResolution: "bundler",
  lib: ["ESNext"],
  types: ["bun-types"],
  typeRoots: [join(projectRoot, "node_modules")],
};

/** Returns the compiler's errors for `file`, whose imports resolve to the files in `entries`. */
export async function compile(file: string, entries = SOURCES): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "balsa-program-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  const paths = Object.fromEntries(Object.entries(entries).map(([name, path]) => [name, [path]]));
  const config = { files: [file], compilerOptions: { ...SETTINGS, paths } };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const tsc = join(projectRoot, "node_modules/.bin/tsc");
  const { stderr, stdout } = await runProgram([tsc, "-p", folder]);
  return stdout + stderr;
}
