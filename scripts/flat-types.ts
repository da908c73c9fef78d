/**
 * Bundles the client's types into one file without imports. TypeScript emits declarations for each
 * source file, and this script collects the public ones and their dependencies.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parse } from "@babel/parser";

/** A file's top-level declarations and the sources of its imports. */
interface Scope {
  readonly declared: ReadonlyMap<string, readonly string[]>;
  readonly imported: ReadonlyMap<string, string>;
}

/** Returns the bundled types. Throws on a compile error or a name conflict. */
export async function flatTypes(root: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "balsa-types-"));
  try {
    await declareSources(root, folder);
    return printExports(join(folder, "src/client/index"));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function declareSources(root: string, outDir: string): Promise<void> {
  const config = join(outDir, "tsconfig.json");
  const compilerOptions = {
    ...{ noEmit: false, declaration: true, emitDeclarationOnly: true, stripInternal: true },
    ...{ allowImportingTsExtensions: false, outDir, rootDir: root },
    typeRoots: [join(root, "node_modules")],
  };
  const files = [join(root, "src/client/index.ts")];
  const text = { extends: join(root, "tsconfig.json"), include: [], files, compilerOptions };
  writeFileSync(config, JSON.stringify(text));
  const compiler = join(root, "node_modules/.bin/tsc");
  const { exitCode, stdout } = Bun.spawnSync([compiler, "-p", config]);
  if (exitCode !== 0) throw new Error(`the client does not compile:\n${stdout}`);
}

function readScope(path: string): Scope {
  const source = readFileSync(`${path}.d.ts`, "utf8");
  const { program } = parse(source, {
    sourceType: "module",
    plugins: [["typescript", { dts: true }]],
  });
  const declared = new Map<string, string[]>();
  const imported = new Map<string, string>();
  for (const statement of program.body) {
    const isExport = statement.type === "ExportNamedDeclaration";
    if ((isExport || statement.type === "ImportDeclaration") && statement.source) {
      const from = join(dirname(path), statement.source.value);
      for (const { loc: _, ...specifier } of statement.specifiers) {
        imported.set(
          source.slice(specifier.start ?? 0, specifier.end ?? 0).replace("type ", ""),
          from,
        );
      }
      continue;
    }
    const declaration = isExport ? statement.declaration : statement;
    if (declaration == null) continue;
    const comment = statement.leadingComments?.at(-1)?.value ?? "";
    const docComment = comment.startsWith("*") ? `/*${comment}*/\n` : "";
    const text = source.slice(declaration.start ?? 0, declaration.end ?? 0);
    const [, name = ""] = /^(?:declare )?(?:abstract )?\w+ (\w+)/.exec(text) ?? [];
    declared.set(name, [...(declared.get(name) ?? []), docComment + text]);
  }
  return { declared, imported };
}

/** Prints what the file at `entry` exports, and everything that this refers to. */
function printExports(entry: string): string {
  const scopes = new Map<string, Scope>();
  const loadScope = (path: string) => {
    const scope = scopes.get(path) ?? readScope(path);
    scopes.set(path, scope);
    return scope;
  };
  const { imported: names } = loadScope(entry);
  const needed = new Map<string, string>();
  const texts: string[] = [];
  const print = (name: string, path: string): void => {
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
  const types = texts.join("\n").replaceAll("Uint8Array<ArrayBuffer>", "Bytes");
  // Without `export {}`, a declaration file exports everything.
  return `${types}\ntype Bytes = ReturnType<Uint8Array["slice"]>;\nexport {};\n`;
}
