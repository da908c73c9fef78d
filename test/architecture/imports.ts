/** Which folder of `src` may import which, and the search for import cycles. */
import { posix } from "node:path";
import { type Rule, type Source, type SyntaxNode, violationAt, walk } from "./source";

const CORE = ["actors", "machines", "store", "codec"];
/** The front ends and the service use a node only through its interface. */
const NODE = ["actors/node-handle", "actors/runtime/clock"];

/**
 * The folders and files that each folder may import, besides itself, `model` and `base`. A folder
 * may only name folders that come after it, so imports go one way.
 */
export const ALLOWED_IMPORTS: Readonly<Record<string, readonly string[]>> = {
  program: [
    "assembly",
    "cli",
    "report",
    "client",
    "api",
    "etcd",
    "service",
    "observe",
    "net",
    "platform",
    "grpc",
    ...CORE,
  ],
  playground: ["simulation", "dashboard", "client", "actors", "machines", "codec"],
  testing: ["simulation", "client", "actors/limits"],
  drivers: ["client"],
  simulation: [
    "assembly",
    "client",
    "api",
    "etcd",
    "service",
    "observe",
    "grpc/calls",
    "grpc/message-queue",
    ...CORE,
  ],
  assembly: ["service", "observe", ...CORE],
  cli: ["report", "client"],
  report: ["dashboard", "client"],
  dashboard: ["client"],
  client: [],
  api: ["service", "observe", "codec", ...NODE],
  etcd: ["service", "observe", "grpc", "codec", ...NODE],
  net: ["platform", "grpc/h2", "actors/links/stream", "actors/runtime/logger"],
  platform: [
    "service/cryptography",
    "actors/runtime/clock",
    "actors/backups/backup-target",
    "store",
  ],
  service: NODE,
  observe: CORE,
  actors: ["machines", "store", "codec"],
  machines: [],
  store: ["codec"],
  codec: [],
  model: [],
  grpc: [],
  base: [],
};

/** These are independent of Balsa's data, so they do not import `model`. */
const GENERAL_PURPOSE = ["grpc", "base"];
/** The files outside any folder of `src`. They belong to `program`. */
const PROGRAM_FILES = ["src/main", "src/balsa", "package.json", "dist/server/pages.json"];

const withoutEnding = (path: string) => path.replace(/\.tsx?$/, "");

/** `src/machines/raft/guards` is in `machines`. Returns null for a path in no listed folder. */
function folderOf(path: string): string | null {
  if (PROGRAM_FILES.includes(withoutEnding(path))) return "program";
  const [top, folder = "", ...rest] = path.split("/");
  return top === "src" && rest.length > 0 && folder in ALLOWED_IMPORTS ? folder : null;
}

/** An import, export-from or dynamic import. */
export interface ImportArrow {
  readonly node: SyntaxNode;
  /** The specifier as it appears in the source. */
  readonly specifier: string;
  /** Repository path without extension for a relative import, else null. */
  readonly target: string | null;
}

const literalOf = (value: unknown) =>
  typeof value === "object" && value !== null && "value" in value && typeof value.value === "string"
    ? value.value
    : null;

/** Returns the imported module, or null if the syntax node is not an import. */
function specifierOf(node: SyntaxNode): string | null {
  switch (node.type) {
    case "ImportDeclaration":
    case "ExportNamedDeclaration":
    case "ExportAllDeclaration":
    case "ImportExpression":
      return literalOf(node.source);
    case "TSImportType":
      return literalOf(node.argument);
    case "CallExpression": {
      const { callee, arguments: given } = node as { callee?: SyntaxNode; arguments?: unknown[] };
      const imports = callee?.type === "Import" || callee?.name === "require";
      return imports ? literalOf(given?.[0]) : null;
    }
    default:
      return null;
  }
}

/** Every import of a file, type-only ones included. */
export function importsOf(source: Source): readonly ImportArrow[] {
  const arrows: ImportArrow[] = [];
  for (const { node } of walk(source.program)) {
    const specifier = specifierOf(node);
    if (specifier === null) continue;
    const path = withoutEnding(posix.join(posix.dirname(source.path), specifier));
    arrows.push({ node, specifier, target: specifier.startsWith(".") ? path : null });
  }
  return arrows;
}

function mayImport(from: string, target: string): boolean {
  const to = folderOf(target);
  if (to === from || to === "base") return true;
  if (to === "model") return !GENERAL_PURPOSE.includes(from);
  return (ALLOWED_IMPORTS[from] ?? []).some((allowed) =>
    `${target}/`.startsWith(`src/${allowed}/`),
  );
}

/** Every import within `src` is listed in `ALLOWED_IMPORTS`. */
export const importsGoDown: Rule = (source) => {
  if (!source.path.startsWith("src/")) return [];
  const from = folderOf(source.path);
  const advice = "see ALLOWED_IMPORTS in test/architecture/imports.ts";
  if (from === null) return [{ path: source.path, line: 1, message: `unknown folder: ${advice}` }];
  return importsOf(source)
    .filter(({ target }) => target !== null && !mayImport(from, target))
    .map(({ node, target }) => violationAt(source, node, `must not import ${target}: ${advice}`));
};

/** Only `machines` and `actors` use statecharts. */
export const xstateStaysInItsFolders: Rule = (source) => {
  const folder = folderOf(source.path);
  if (folder === null || folder === "machines" || folder === "actors") return [];
  return importsOf(source)
    .filter(({ specifier }) => specifier === "xstate" || specifier.startsWith("xstate/"))
    .map(({ node }) => violationAt(source, node, "xstate is for machines and actors only"));
};

/** Returns a description of each cycle in a graph, by the cycle's first member. */
function findCycles(arrows: ReadonlyMap<string, readonly string[]>) {
  const circles = new Map<string, string>();
  const done = new Set<string>();
  const visit = (path: string, trail: readonly string[]): void => {
    const start = trail.indexOf(path);
    if (start >= 0) {
      const circle = trail.slice(start);
      const first = [...circle].sort()[0] ?? path;
      circles.set(first, [...circle, path].join(" → "));
    } else if (!done.has(path)) {
      for (const target of arrows.get(path) ?? []) visit(target, [...trail, path]);
      done.add(path);
    }
  };
  for (const path of arrows.keys()) visit(path, []);
  return circles;
}

/** Finds import cycles and reports the first file of each. */
export function findImportCycles(sources: readonly Source[]) {
  const pathOf = new Map(sources.map(({ path }) => [withoutEnding(path), path]));
  const arrows = new Map(
    sources.map((source) => [withoutEnding(source.path), cycleTargets(source)]),
  );
  return [...findCycles(arrows)].map(([target, circle]) => {
    const path = pathOf.get(target) ?? target;
    return { path, line: 1, message: `circle: ${circle}` };
  });
}

/**
 * Imports that close a cycle between the parts of a folder, as `from → to`. Do not add to this
 * list: move the shared code down instead.
 */
export const PART_CYCLE_EXCEPTIONS: readonly string[] = [
  "api/http → api/coordination",
  "api/http → api/dashboard",
  "api/http → api/keys",
  "api/request-schemas → api/keys",
  "api/watches → api/coordination",
  "machines/raft → machines/chart",
  "store/directory → store/log",
  "store/directory → store/snapshots",
];

/** A part is a subfolder or a loose file: `src/actors/raft/module.ts` is in `actors/raft`. */
const partOf = (path: string) => withoutEnding(path).split("/").slice(1, 3).join("/");

/** Finds cycles between the parts of the folders of `src`. */
export function findPartCycles(sources: readonly Source[], exceptions: readonly string[]) {
  const arrows = new Map<string, string[]>();
  for (const source of sources.filter(({ path }) => path.startsWith("src/"))) {
    const from = partOf(source.path);
    const targets = cycleTargets(source)
      .map(partOf)
      .filter((to) => to !== from && !exceptions.includes(`${from} → ${to}`));
    arrows.set(from, [...(arrows.get(from) ?? []), ...targets]);
  }
  return [...findCycles(arrows).values()];
}

/**
 * The imports that can form a cycle. Type imports count, except in tests: the simulator's actions
 * and invariants take the run that lists them as a parameter.
 */
const cycleTargets = (source: Source) =>
  importsOf(source)
    .filter(({ node }) => !(source.path.startsWith("test/") && isTypeOnly(node)))
    .flatMap(({ target }) => target ?? []);

const isTypeOnly = (node: SyntaxNode) => node.importKind === "type" || node.exportKind === "type";
