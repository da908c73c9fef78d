/**
 * Bundles the types of each entry point into one file. TypeScript emits declarations for each
 * source file, and this script collects the public ones and their dependencies.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";
import { parse } from "@babel/parser";

/** A file's top-level declarations and the sources of its imports. */
interface Scope {
  readonly declared: ReadonlyMap<string, readonly string[]>;
  /** The source is an absolute path, or the name of a package. */
  readonly imported: ReadonlyMap<string, string>;
  readonly exported: ReadonlySet<string>;
  /** A statement such as `export default name;`, or an empty string. */
  readonly defaultExport: string;
}

const DISPOSABLE_LIBRARY = '/// <reference lib="esnext.disposable" />\n';
/** The declaration of a private field or method, with its doc comment. */
const PRIVATE_MEMBER =
  /^(?: +\/\*\*(?:[^*]|\*(?!\/))*\*\/\n)? +(?:#private|private [\w ]+\??);\n/gm;
const CLIENT_ENTRY = "src/client/index";
/** Stands for the path of the client's types in those of the other entry points. */
export const CLIENT_SPECIFIER = "<client>";

/**
 * Runs `work` with a temporary folder that holds the declarations of the entries, which are paths
 * without their extension. Throws on a compile error.
 */
export function withDeclarations<Result>(
  root: string,
  entries: readonly string[],
  work: (folder: string) => Result,
): Result {
  const folder = mkdtempSync(join(tmpdir(), "balsa-types-"));
  try {
    declareSources(root, entries, folder);
    return work(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Returns the bundled types of an entry. Throws if two files declare the same name. */
export const flatTypes = (folder: string, entry: string): string =>
  printExports(join(folder, entry), join(folder, CLIENT_ENTRY));

/** Returns the declarations of an entry and of all files that it imports, by their paths. */
export function typeFiles(folder: string, entry: string): Map<string, string> {
  const files = new Map<string, string>();
  const visit = (path: string): void => {
    const file = existsSync(join(folder, `${path}.d.ts`)) ? `${path}.d.ts` : `${path}/index.d.ts`;
    if (files.has(file)) return;
    const text = readDeclarations(join(folder, file));
    files.set(file, text);
    for (const [, from = ""] of text.matchAll(/(?:from |import\()"(\.[^"]*)"/g)) {
      visit(join(dirname(file), from));
    }
  };
  visit(entry);
  return files;
}

/**
 * Omits private members, which would make a class incompatible with its copy in another package. An
 * application can use `@balsa/client` and pass it the client of `balsa/testing`.
 */
const readDeclarations = (file: string): string =>
  readFileSync(file, "utf8").replaceAll(PRIVATE_MEMBER, "");

function declareSources(root: string, entries: readonly string[], outDir: string): void {
  const config = join(outDir, "tsconfig.json");
  const compilerOptions = {
    noEmit: false,
    declaration: true,
    emitDeclarationOnly: true,
    stripInternal: true,
    allowImportingTsExtensions: false,
    noCheck: true,
    outDir,
    rootDir: root,
    typeRoots: [join(root, "node_modules")],
  };
  const files = entries.map((entry) => join(root, `${entry}.ts`));
  const text = { extends: join(root, "tsconfig.json"), include: [], files, compilerOptions };
  writeFileSync(config, JSON.stringify(text));
  const compiler = join(root, "node_modules/.bin/tsc");
  const { stdout } = Bun.spawnSync([compiler, "-p", config]);
  // The server's schemas have types that cannot be declared. No public type refers to them.
  if (!entries.every((entry) => existsSync(join(outDir, `${entry}.d.ts`)))) {
    throw new Error(`the package does not compile:\n${stdout}`);
  }
}

function readScope(path: string): Scope {
  const source = readDeclarations(`${path}.d.ts`);
  const { program } = parse(source, {
    sourceType: "module",
    plugins: [["typescript", { dts: true }]],
  });
  const declared = new Map<string, string[]>();
  const imported = new Map<string, string>();
  const exported = new Set<string>();
  let defaultExport = "";
  for (const statement of program.body) {
    const isExport = statement.type === "ExportNamedDeclaration";
    if ((isExport || statement.type === "ImportDeclaration") && statement.source) {
      const { value } = statement.source;
      const from = value.startsWith(".") ? join(dirname(path), value) : value;
      for (const { loc: _, ...specifier } of statement.specifiers) {
        const name = source.slice(specifier.start ?? 0, specifier.end ?? 0).replace("type ", "");
        imported.set(name, from);
        if (isExport) exported.add(name);
      }
      continue;
    }
    if (statement.type === "ExportDefaultDeclaration") {
      defaultExport = `${source.slice(statement.start ?? 0, statement.end ?? 0)}\n`;
      continue;
    }
    const declaration = isExport ? statement.declaration : statement;
    if (declaration == null) continue;
    const comment = statement.leadingComments?.at(-1)?.value ?? "";
    const docComment = comment.startsWith("*") ? `/*${comment}*/\n` : "";
    const text = source.slice(declaration.start ?? 0, declaration.end ?? 0);
    const [, name = ""] = /^(?:declare )?(?:abstract )?\w+ (\w+)/.exec(text) ?? [];
    declared.set(name, [...(declared.get(name) ?? []), docComment + text]);
    if (isExport) exported.add(name);
  }
  return { declared, defaultExport, exported, imported };
}

/**
 * Prints what the file at `entry` exports, and everything that this refers to. Names from `client`
 * and from packages are imported instead, because a copy of a class would be a different type.
 */
function printExports(entry: string, client: string): string {
  const scopes = new Map<string, Scope>();
  const loadScope = (path: string) => {
    const scope = scopes.get(path) ?? readScope(path);
    scopes.set(path, scope);
    return scope;
  };
  const { defaultExport, exported: names } = loadScope(entry);
  const needed = new Map<string, string>();
  const imports = new Set<string>();
  const texts: string[] = [];
  const print = (name: string, path: string): void => {
    if (!isAbsolute(path) || (path === client && entry !== client)) {
      imports.add(`import type { ${name} } from "${path === client ? CLIENT_SPECIFIER : path}";`);
      return;
    }
    const { declared, imported } = loadScope(path);
    const from = imported.get(name);
    if (from !== undefined) print(name, from);
    const own = declared.get(name);
    if (own === undefined || needed.get(name) === path) return;
    if (needed.has(name)) throw new Error(`${needed.get(name)} and ${path} declare ${name}`);
    needed.set(name, path);
    const word = names.has(name) ? "export " : "";
    for (const text of own) {
      const start = text.startsWith("/*") ? text.indexOf("*/\n") + 3 : 0;
      texts.push(text.slice(0, start) + word + text.slice(start));
      const code = text.slice(start).replaceAll(/\/\*.*?\*\//gs, "");
      for (const [reference] of code.matchAll(/\b[A-Z]\w+\b/g)) print(reference, path);
    }
  };
  for (const name of names.keys()) print(name, entry);
  // TypeScript before 5.7 has no generic Uint8Array. The type of `slice` works in all versions.
  const types = [...imports, ...texts].join("\n").replaceAll("Uint8Array<ArrayBuffer>", "Bytes");
  // `Symbol.asyncDispose` is not in the default library of any target before ESNext.
  const library = types.includes("[Symbol.async") ? DISPOSABLE_LIBRARY : "";
  const bytes = 'type Bytes = ReturnType<Uint8Array["slice"]>;';
  // Without `export {}`, a declaration file exports everything.
  return `${library}${types}\n${bytes}\n${defaultExport}export {};\n`;
}
