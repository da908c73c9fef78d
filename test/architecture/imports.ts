/** Which module of `src` may import which, and the search for import cycles. */
import { posix } from "node:path";
import { type Rule, type Source, type SyntaxNode, violationAt, walk } from "./source";

const CORE = ["actors", "machines", "store", "codec"];
/** The front ends and the service use a node only through its interface. */
const NODE = ["actors/node-handle", "actors/runtime/clock"];
const FRONT_ENDS = ["api/rest", "api/etcd", "api/service", "observe"];

/**
 * The modules, and the modules, subfolders and files that each may import besides `model` and
 * `base`. A module may only name those after it, so imports go one way. A module inside another is
 * not part of it: to import `platform` does not allow `platform/net`.
 */
export const ALLOWED_IMPORTS: Readonly<Record<string, readonly string[]>> = {
  program: [
    "program/cli",
    "ui/report",
    "assembly",
    "client",
    "platform/net",
    "platform",
    "api/grpc",
    ...FRONT_ENDS,
    ...CORE,
  ],
  "program/cli": [
    "ui/report",
    "client",
    "platform/admin-reset",
    "platform/hangup",
    "platform/libc",
    "platform/memory",
    "platform/sync",
  ],
  "ui/playground": ["ui/dashboard", "simulation", "client", "actors", "machines", "codec"],
  "ui/report": ["ui/dashboard", "client"],
  "ui/dashboard": ["client"],
  "simulation/testing": ["simulation", "client", "actors/limits"],
  simulation: [
    "assembly",
    "client",
    "api/grpc/calls",
    "api/grpc/message-queue",
    ...FRONT_ENDS,
    ...CORE,
  ],
  assembly: ["api/service", "observe", ...CORE],
  "client/drivers": ["client"],
  client: [],
  "platform/net": ["platform", "api/grpc/h2", "actors/links/stream", "actors/runtime/logger"],
  platform: ["actors/runtime/clock", "actors/backups/backup-target", "store"],
  "api/rest": ["api/service", "observe", "codec", ...NODE],
  "api/etcd": ["api/service", "api/grpc", "observe", "codec", ...NODE],
  "api/service": NODE,
  "api/grpc": [],
  observe: CORE,
  actors: ["machines", "store", "codec"],
  machines: [],
  store: ["codec"],
  codec: [],
  model: [],
  base: [],
};

/** These are independent of Balsa's data, so they do not import `model`. */
const GENERAL_PURPOSE = ["api/grpc", "base"];
/** The files outside any folder of `src`. They belong to `program`. */
const PROGRAM_FILES = ["src/main", "src/balsa", "package.json", "dist/server/pages.json"];

const withoutEnding = (path: string) => path.replace(/\.tsx?$/, "");

/** Returns the innermost module that contains a path, or null. */
export function moduleOf(path: string): string | null {
  if (PROGRAM_FILES.includes(withoutEnding(path))) return "program";
  const [top, folder = "", subfolder] = path.split("/");
  if (top !== "src") return null;
  return [`${folder}/${subfolder}`, folder].find((name) => name in ALLOWED_IMPORTS) ?? null;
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
    case "TSImportType":
      return literalOf(node.source);
    case "CallExpression": {
      const { callee, arguments: given } = node as { callee?: SyntaxNode; arguments?: unknown[] };
      return callee?.name === "require" ? literalOf(given?.[0]) : null;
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
  const to = moduleOf(target);
  if (to === from || to === "base") return true;
  if (to === "model") return !GENERAL_PURPOSE.includes(from);
  return (ALLOWED_IMPORTS[from] ?? []).some(
    (allowed) => moduleOf(`src/${allowed}`) === to && `${target}/`.startsWith(`src/${allowed}/`),
  );
}

/** Every import within `src` is listed in `ALLOWED_IMPORTS`. */
export const importsGoDown: Rule = (source) => {
  if (!source.path.startsWith("src/")) return [];
  const from = moduleOf(source.path);
  const advice = "see ALLOWED_IMPORTS in test/architecture/imports.ts";
  if (from === null) return [{ path: source.path, line: 1, message: `unknown folder: ${advice}` }];
  return importsOf(source)
    .filter(({ target }) => target !== null && !mayImport(from, target))
    .map(({ node, target }) => violationAt(source, node, `must not import ${target}: ${advice}`));
};

/** Only `machines` and `actors` use statecharts. */
export const xstateStaysInItsFolders: Rule = (source) => {
  const folder = moduleOf(source.path);
  if (folder === null || folder === "machines" || folder === "actors") return [];
  return importsOf(source)
    .filter(({ specifier }) => specifier === "xstate" || specifier.startsWith("xstate/"))
    .map(({ node }) => violationAt(source, node, "xstate is for machines and actors only"));
};

/** Returns a description of each cycle in a graph, by the cycle's first member. */
function findCycles(arrows: ReadonlyMap<string, readonly string[]>) {
  const cycles = new Map<string, string>();
  const done = new Set<string>();
  const visit = (path: string, trail: readonly string[]): void => {
    const start = trail.indexOf(path);
    if (start >= 0) {
      const cycle = trail.slice(start);
      const first = [...cycle].sort()[0] ?? path;
      cycles.set(first, [...cycle, path].join(" → "));
    } else if (!done.has(path)) {
      for (const target of arrows.get(path) ?? []) visit(target, [...trail, path]);
      done.add(path);
    }
  };
  for (const path of arrows.keys()) visit(path, []);
  return cycles;
}

/** Finds import cycles and reports the first file of each. */
export function findImportCycles(sources: readonly Source[]) {
  const pathOf = new Map(sources.map(({ path }) => [withoutEnding(path), path]));
  const arrows = new Map(
    sources.map((source) => [withoutEnding(source.path), cycleTargets(source)]),
  );
  return [...findCycles(arrows)].map(([target, cycle]) => {
    const path = pathOf.get(target) ?? target;
    return { path, line: 1, message: `import cycle: ${cycle}` };
  });
}

/**
 * Imports that close a cycle between the parts of a module, as `from → to`. Do not add to this
 * list: move the shared code down instead.
 */
export const PART_CYCLE_EXCEPTIONS: readonly string[] = [
  "api/rest/http → api/rest/coordination",
  "api/rest/http → api/rest/dashboard",
  "api/rest/http → api/rest/keys",
  "api/rest/request-schemas → api/rest/keys",
  "api/rest/watches → api/rest/coordination",
  "machines/raft → machines/chart",
  "store/directory → store/log",
  "store/directory → store/snapshots",
];

/** A part is a subfolder or a loose file of a module, such as `actors/raft` or `api/rest/app`. */
function partOf(path: string): string {
  const depth = moduleOf(path)?.split("/").length ?? 1;
  return withoutEnding(path)
    .split("/")
    .slice(1, depth + 2)
    .join("/");
}

/** Finds cycles between the parts of the modules of `src`. */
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
