/** Reads and parses source files for the architecture rules. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "@babel/parser";

/** The root of the repository. */
export const projectRoot = join(import.meta.dir, "..", "..");

/** A node of the syntax tree, with the fields that the rules use. */
export interface SyntaxNode {
  readonly type: string;
  readonly loc: {
    readonly start: { readonly line: number };
    readonly end: { readonly line: number };
  };
  readonly [field: string]: unknown;
}

/** One file, parsed. `path` is relative to the repository, with forward slashes. */
export interface Source {
  readonly path: string;
  readonly lines: readonly string[];
  readonly program: SyntaxNode;
  readonly comments: readonly { readonly line: number; readonly text: string }[];
}

/** The location of a violation, and how to fix it. */
export interface Violation {
  readonly path: string;
  readonly line: number;
  readonly message: string;
}

/** Checks one file. */
export type Rule = (source: Source) => readonly Violation[];

const isNode = (value: unknown): value is SyntaxNode =>
  typeof value === "object" && value !== null && "type" in value && "loc" in value;

/** Parses `text` as the file `path`. Throws a syntax error with its position. */
export function parseSource(path: string, text: string): Source {
  const plugins = path.endsWith(".tsx")
    ? (["typescript", "jsx"] as const)
    : (["typescript"] as const);
  const file = parse(text, { sourceType: "module", plugins: [...plugins] });
  const program: unknown = file.program;
  if (!isNode(program)) throw new Error(`${path}: the parser returned no program`);
  const comments = (file.comments ?? []).map((comment) => ({
    line: comment.loc?.start.line ?? 1,
    text: comment.value,
  }));
  return { path, lines: text.replace(/\n$/, "").split("\n"), program, comments };
}

/** Every TypeScript file under the given top folders, parsed. */
export function readSources(folders: readonly string[]): readonly Source[] {
  const glob = new Bun.Glob(`{${folders.join(",")}}/**/*.{ts,tsx}`);
  const paths = [...glob.scanSync({ cwd: projectRoot })].sort();
  return paths.map((path) => parseSource(path, readFileSync(join(projectRoot, path), "utf8")));
}

/** The nodes directly below `node`. */
export function childrenOf(node: SyntaxNode): readonly SyntaxNode[] {
  const children: SyntaxNode[] = [];
  for (const field of Object.keys(node)) {
    const value = node[field];
    if (typeof value !== "object" || field.endsWith("Comments")) continue;
    if (Array.isArray(value)) children.push(...value.filter(isNode));
    else if (isNode(value)) children.push(value);
  }
  return children;
}

interface Visit {
  readonly node: SyntaxNode;
  readonly parent: SyntaxNode | null;
}

/** Returns `root` and everything below it, with the parent of each. */
export function walk(root: SyntaxNode): readonly Visit[] {
  const visits: Visit[] = [];
  const visit = (node: SyntaxNode, parent: SyntaxNode | null) => {
    visits.push({ node, parent });
    for (const child of childrenOf(node)) visit(child, node);
  };
  visit(root, null);
  return visits;
}

/** A violation at `node`. */
export const violationAt = (source: Source, node: SyntaxNode, message: string): Violation => ({
  path: source.path,
  line: node.loc.start.line,
  message,
});

/** Formats a violation as `path:line message`. */
export const describeViolation = ({ path, line, message }: Violation) =>
  `${path}:${line} ${message}`;
