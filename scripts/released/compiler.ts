/** Compiles a program that imports a package, without checking the package's own files. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { API, type Project } from "typescript/async";

/** The file of each entry point, by the name under which programs import it. */
export type Entries = Readonly<Record<string, string>>;

const ROOT = join(import.meta.dir, "../..");
/** The settings of a strict application. */
const SETTINGS = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noEmit: true,
  skipLibCheck: true,
  target: "ESNext",
  module: "ESNext",
  moduleResolution: "bundler",
  lib: ["ESNext"],
  types: ["bun-types"],
  typeRoots: [join(ROOT, "node_modules")],
};

/** `a<Type>()` is some value of a type, and `Sample` is the argument of every generic type. */
const PRELUDE = ["declare function a<Type>(): Type;", "type Sample = { name: string };"];

/** Returns the source files of the entry points of the package in the folder `root`. */
export function readEntries(root: string): Entries {
  const { exports, name } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  return Object.fromEntries(
    Object.entries<string | { bun: string }>(exports)
      // It is generated from the OpenAPI document, whose facts are recorded instead.
      .filter(([path]) => path !== "./api")
      .map(([path, target]) => [
        join(name, path),
        join(root, typeof target === "string" ? target : target.bun),
      ]),
  );
}

/** The identifier under which a program imports an entry point. */
export const importName = (entry: string): string => entry.replace(/.*\//, "").replaceAll("-", "_");
/** The statements that import all entry points. */
export const importLines = (entries: Entries): string[] =>
  Object.keys(entries).map((entry) => `import * as ${importName(entry)} from "${entry}";`);

/** Runs `work` with a project that consists of `lines`, which are in `file`. */
export async function withProject<Result>(
  entries: Entries,
  lines: readonly string[],
  work: (project: Project, file: string) => Promise<Result>,
): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), "balsa-program-"));
  const [file, config] = [join(folder, "program.ts"), join(folder, "tsconfig.json")];
  const paths = Object.fromEntries(Object.entries(entries).map(([name, path]) => [name, [path]]));
  writeFileSync(file, lines.join("\n"));
  writeFileSync(config, JSON.stringify({ files: [file], compilerOptions: { ...SETTINGS, paths } }));
  const api = new API({ cwd: folder });
  try {
    const snapshot = await api.createSnapshot({ openProjects: [config] });
    const project = snapshot.getConfiguredProject(config);
    if (project === undefined) throw new Error(`the compiler did not open ${config}`);
    return await work(project, file);
  } finally {
    await api.close();
    rmSync(folder, { recursive: true });
  }
}

/** Returns the statements that do not compile, each with its first error. They must be ASCII. */
export function compile(
  entries: Entries,
  statements: readonly string[],
): Promise<Map<string, string>> {
  const header = [...importLines(entries), ...PRELUDE];
  // A function for each statement, because the compiler gives up on the control flow of a long one.
  const lines = [...header, ...statements.map((statement) => `async () => { ${statement} };`)];
  return withProject(entries, lines, async ({ program }, file) => {
    const source = lines.join("\n");
    const errors = new Map<string, string>();
    const syntax = await program.getSyntacticDiagnostics(file);
    for (const { pos, text } of [...syntax, ...(await program.getSemanticDiagnostics(file))]) {
      const line = source.slice(0, pos).split("\n").length - 1;
      const statement = statements[line - header.length];
      if (statement === undefined) throw new Error(`${lines[line]} does not compile: ${text}`);
      if (!errors.has(statement)) errors.set(statement, text);
    }
    return errors;
  });
}
