/**
 * Architecture rules, checked on every file. Each rule also has a test that shows it rejecting a
 * small bad sample.
 */
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PAGE, pageIsIsolated } from "./architecture/browser";
import {
  DEPENDENCIES_PAGE,
  type Manifest,
  undeclaredImports,
  undocumentedDependencies,
} from "./architecture/dependencies";
import {
  ALLOWED_IMPORTS,
  findImportCycles,
  findPartCycles,
  importsGoDown,
  moduleOf,
  PART_CYCLE_EXCEPTIONS,
  xstateStaysInItsFolders,
} from "./architecture/imports";
import { playgroundIsIsolated } from "./architecture/playground";
import { machinesArePure, timeIsInjected } from "./architecture/purity";
import {
  fileNamesAreSpecific,
  functionsAreShort,
  linesAreNarrow,
  noTypeEscapes,
} from "./architecture/shape";
import {
  describeViolation,
  parseSource,
  projectRoot,
  type Rule,
  readSources,
  type Violation,
} from "./architecture/source";

const sources = readSources(["src", "test", "scripts", "bench"]);
const manifest: Manifest = await Bun.file(join(projectRoot, "package.json")).json();
const dependenciesPage = readFileSync(join(projectRoot, DEPENDENCIES_PAGE), "utf8");

const rules: Readonly<Record<string, Rule>> = {
  "modules import only from lower layers": importsGoDown,
  "xstate stays in machines and actors": xstateStaysInItsFolders,
  "machines are pure": machinesArePure,
  "the dashboard imports only browser code": pageIsIsolated,
  "no node imports the playground's rule switches": playgroundIsIsolated,
  "simulated code takes time and randomness as input": timeIsInjected,
  "functions have at most 60 lines": functionsAreShort,
  "lines have at most 100 columns": linesAreNarrow,
  "no code bypasses the type checker": noTypeEscapes,
  "file names are specific and in kebab-case": fileNamesAreSpecific,
};

const describeAll = (violations: readonly Violation[]) => violations.map(describeViolation);

describe("architecture rules", () => {
  test("finds source files to check", () => {
    for (const folder of ["src/", "bench/"]) {
      expect(sources.filter(({ path }) => path.startsWith(folder)).length).toBeGreaterThan(3);
    }
  });
  for (const [name, rule] of Object.entries(rules)) {
    test(name, () => expect(describeAll(sources.flatMap(rule))).toEqual([]));
  }
  test("there are no import cycles", () => {
    expect(describeAll(findImportCycles(sources))).toEqual([]);
  });
  test("subfolders do not import each other in a cycle", () => {
    expect(findPartCycles(sources, PART_CYCLE_EXCEPTIONS)).toEqual([]);
  });
  test("every dependency is listed in the manual", () => {
    expect(describeAll(undocumentedDependencies(manifest, dependenciesPage))).toEqual([]);
  });
  test("every package that src imports is declared", () => {
    expect(describeAll(sources.flatMap((source) => undeclaredImports(source, manifest)))).toEqual(
      [],
    );
  });
});

/** Counts the violations of `rule` in `text` at `path`. */
const objections = (rule: Rule, path: string, text: string) => rule(parseSource(path, text)).length;

describe("import layering", () => {
  const cases: readonly (readonly [path: string, imported: string, objections: number])[] = [
    ["src/store/log-store.ts", "../machines/raft/context", 1],
    ["src/machines/random.ts", "../store/ports", 1],
    ["src/machines/random.ts", "../codec/entry", 1],
    ["src/machines/random.ts", "../model/types", 0],
    ["src/codec/entry.ts", "../store/ports", 1],
    ["src/model/types.ts", "../codec/entry", 1],
    ["src/model/errors.ts", "./types", 0],
    ["src/actors/raft-node.ts", "../machines/raft/raft.machine", 0],
    ["src/actors/raft-node.ts", "../api/rest/app", 1],
    ["src/api/rest/app.ts", "../../actors/node-handle", 0],
    ["src/api/rest/app.ts", "../../actors/raft-node", 1],
    ["src/api/rest/app.ts", "../../store/ports", 1],
    ["src/api/rest/app.ts", "../service/service", 0],
    ["src/api/service/service.ts", "../rest/replies", 1],
    ["src/api/etcd/calls.ts", "../service/service", 0],
    ["src/api/etcd/calls.ts", "../../actors/raft-node", 1],
    ["src/api/etcd/calls.ts", "../rest/app", 1],
    ["src/api/service/service.ts", "../../actors/node-handle", 0],
    ["src/api/service/service.ts", "../../actors/raft-node", 1],
    ["src/api/rest/routes/get.ts", "../../../main", 1],
    ["src/program/node-program.ts", "../platform/net/tcp", 0],
    ["src/main.ts", "../package.json", 0],
    ["src/api/rest/app.ts", "../../../package.json", 1],
    ["src/actors/raft-node.ts", "../platform/net/tcp", 1],
    ["src/simulation/cluster.ts", "../platform/net/tcp", 1],
    ["src/simulation/cluster.ts", "../actors/raft-node", 0],
    ["src/simulation/cluster.ts", "../api/rest/app", 0],
    ["src/simulation/cluster.ts", "../client/client", 0],
    ["src/api/grpc/grpc.ts", "../etcd/calls", 1],
    ["src/api/grpc/grpc.ts", "../../model/errors", 1],
    ["src/api/etcd/grpc.ts", "../grpc/grpc", 0],
    ["src/base/addresses.ts", "../model/types", 1],
    ["src/api/rest/app.ts", "../../platform/clock", 1],
    ["src/api/rest/app.ts", "../../actors/node-handles", 1],
    ["src/program/cli/get.ts", "../../client/client", 0],
    ["src/program/cli/get.ts", "../../api/rest/app", 1],
    ["src/client/client.ts", "../program/cli/get", 1],
    ["src/main.ts", "./program/cli/program", 0],
    ["src/observe/journal.ts", "../../simulation/cluster", 1],
    ["src/api/rest/app.ts", "../../attic/trunk", 1],
    ["src/actors/raft-node.ts", "../observe/journal", 1],
    ["src/ui/playground/engine/run.ts", "../../../observe/journal", 1],
    ["src/client/client.ts", "./drivers/keyv", 1],
    ["src/program/cli/get.ts", "../config/flags", 1],
    ["src/simulation/index.ts", "./testing/index", 1],
    ["src/platform/files.ts", "./net/tcp", 1],
    ["src/api/loose.ts", "../model/types", 1],
    ["src/attic/trunk.ts", "../model/types", 1],
    ["src/store/log-store.ts", "../../bench/statistics", 1],
    ["bench/load/append.ts", "../../src/store/log-store", 0],
  ];
  for (const [path, imported, expected] of cases) {
    test(`${path} ${expected ? "must not" : "may"} import ${imported}`, () => {
      const forms = [
        `import { x } from "${imported}";`,
        `import type { x } from "${imported}";`,
        `export * from "${imported}";`,
        `export { x } from "${imported}";`,
        `const x = await import("${imported}");`,
        `const x = require("${imported}");`,
        `type X = import("${imported}").X;`,
      ];
      for (const form of forms) expect(objections(importsGoDown, path, form)).toBe(expected);
    });
  }
  test("each module may import only modules listed after it", () => {
    const folders = Object.keys(ALLOWED_IMPORTS);
    for (const [at, folder] of folders.entries()) {
      for (const allowed of ALLOWED_IMPORTS[folder]) {
        expect(folders.slice(at + 1), folder).toContain(moduleOf(`src/${allowed}`));
      }
    }
  });
  test("the modules of a folder are listed together, so the folders form no cycle", () => {
    const folders = Object.keys(ALLOWED_IMPORTS).map((name) => name.split("/")[0]);
    expect(folders.filter((name, at) => name !== folders[at - 1])).toEqual([...new Set(folders)]);
  });
  test("the client may import only leaf modules", () => {
    const from = (text: string) => objections(importsGoDown, "src/client/client.ts", text);
    expect(from('import type { Outcome } from "../model/errors";')).toBe(0);
    expect(from('import type { Api } from "../api/rest/app";')).toBe(1);
    expect(from('import type { Reads } from "../api/rest/reads";')).toBe(1);
    expect(from('import type { NodeHandle } from "../actors/node-handle";')).toBe(1);
  });
  test("import cycles are rejected; only tests may have cycles of types", () => {
    const cyclesIn = (folder: string, word: string) =>
      findImportCycles([
        parseSource(`${folder}/a.ts`, `import ${word} { b } from "./b";`),
        parseSource(`${folder}/b.ts`, `import ${word} { c } from "./c";`),
        parseSource(`${folder}/c.ts`, `import ${word} { a } from "./a";`),
      ]).map(({ path }) => path);
    expect(cyclesIn("src/store", "")).toEqual(["src/store/a.ts"]);
    expect(cyclesIn("src/store", "type")).toEqual(["src/store/a.ts"]);
    expect(cyclesIn("test/store", "")).toEqual(["test/store/a.ts"]);
    expect(cyclesIn("test/store", "type")).toEqual([]);
  });
  test("rejects a cycle between subfolders whose files form none", () => {
    const files = [
      parseSource("src/actors/raft/host.ts", `import type { a } from "../state/levels";`),
      parseSource("src/actors/state/applier.ts", `import { b } from "../raft/module";`),
    ];
    expect(findPartCycles(files, [])).toEqual(["actors/raft → actors/state → actors/raft"]);
    expect(findPartCycles(files, ["actors/raft → actors/state"])).toEqual([]);
    const nested = [
      parseSource("src/api/rest/keys/a.ts", `import { a } from "../batch/a";`),
      parseSource("src/api/rest/batch/b.ts", `import { b } from "../keys/b";`),
    ];
    expect(findPartCycles(nested, [])).toHaveLength(1);
  });
  test("rejects xstate imports outside the allowed folders", () => {
    const text = `import { setup } from "xstate"; import { g } from "xstate/graph";`;
    expect(objections(xstateStaysInItsFolders, "src/store/log/segment.ts", text)).toBe(2);
    expect(objections(xstateStaysInItsFolders, "src/machines/raft/base.ts", text)).toBe(0);
  });
});

describe("machines are pure", () => {
  const impure = [
    "Bun.nanoseconds();",
    "const now = Date.now();",
    "new Date();",
    "Math.random();",
    'Math["random"]();',
    "setTimeout(f, 1);",
    "setInterval(f, 1);",
    "queueMicrotask(f);",
    'fetch("http://localhost");',
    "process.exit(1);",
    "console.log(1);",
    "crypto.randomUUID();",
    "performance.now();",
    "globalThis.x;",
    "async () => 1;",
    "for await (const x of y) f(x);",
    'import { readFileSync } from "node:fs";',
    'import { Packr } from "msgpackr";',
    'import "bun";',
    "const fields = { process };",
  ];
  for (const text of impure) {
    test(text, () => {
      expect(objections(machinesArePure, "src/machines/raft/rules.ts", text)).toBeGreaterThan(0);
      expect(objections(machinesArePure, "src/actors/runtime/clock.ts", text)).toBe(0);
    });
  }
  test("allows a property named like a forbidden global", () => {
    const text = `import { setup } from "xstate"; clock.setTimeout(f, 1); const a = { fetch: 1 };`;
    expect(objections(machinesArePure, "src/machines/raft/rules.ts", text)).toBe(0);
  });
});

describe("the dashboard is browser code", () => {
  const cases: readonly (readonly [path: string, text: string, objections: number])[] = [
    [`${PAGE}view/ring.ts`, `import { a } from "./rows";`, 0],
    [`${PAGE}view/ring.ts`, `import { a } from "../live/clock";`, 1],
    [`${PAGE}view/ring.ts`, `import type { Lease } from "../../../client/index";`, 0],
    [`${PAGE}view/ring.ts`, `import { signal } from "@preact/signals";`, 1],
    [`${PAGE}view/ring.ts`, `import type { ElkNode } from "elkjs/lib/elk-api";`, 0],
    [`${PAGE}view/ring.ts`, "const now = Date.now(); document.title;", 2],
    [`${PAGE}live/clock.ts`, "const now = Date.now(); document.title;", 0],
    [`${PAGE}live/clock.ts`, "process.exit(1); Bun.sleep(1);", 2],
    [`${PAGE}live/clock.ts`, `import { a } from "../panels/panel";`, 1],
    [`${PAGE}live/clock.ts`, `import { a } from "../../../api/rest/schemas";`, 1],
    [`${PAGE}live/clock.ts`, `import { a } from "../../../client/index";`, 0],
    [`${PAGE}view/ring.ts`, `import { a } from "../../../client/index";`, 1],
    [`${PAGE}panels/panel.tsx`, `import { a } from "node:fs";`, 1],
    [`${PAGE}panels/panel.tsx`, `import { a } from "lodash";`, 1],
    [`${PAGE}panels/panel.tsx`, `const a = <b class="c">{d}</b>;`, 0],
    ["src/api/rest/app.ts", `import { a } from "../../ui/dashboard/view/ring";`, 1],
    ["src/api/rest/app.ts", `import { a } from "preact";`, 1],
  ];
  for (const [path, text, expected] of cases) {
    test(`${path}: ${text}`, () => {
      expect(objections(pageIsIsolated, path, text)).toBe(expected);
    });
  }
});

test("only the playground and tests may import the rule switches", () => {
  for (const [path, imported, expected] of [
    ["src/program/node-program.ts", "../ui/playground/engine/switches", 1],
    ["src/simulation/node.ts", "../ui/playground/engine/world", 1],
    ["scripts/build.ts", "../src/ui/playground/lessons/index", 1],
    ["src/ui/playground/engine/world.ts", "./switches", 0],
  ] as const) {
    for (const form of [`import { x } from "${imported}";`, `await import("${imported}");`]) {
      expect(objections(playgroundIsIsolated, path, form), path).toBe(expected);
    }
  }
});

test("real time and randomness are rejected in simulated code only", () => {
  for (const text of ["setTimeout(f, 1);", "performance.now();", "Date.now();", "Math.random();"]) {
    expect(objections(timeIsInjected, "src/api/service/service.ts", text)).toBe(1);
    expect(objections(timeIsInjected, "src/platform/clock.ts", text)).toBe(0);
  }
  const injected = "clock.setTimeout(f, 1); new Date(clock.wallMs());";
  expect(objections(timeIsInjected, "src/api/service/service.ts", injected)).toBe(0);
});

describe("code size and type safety rules", () => {
  const lines = (count: number) => Array.from({ length: count }, (_, at) => `f(${at});`).join("\n");

  test("rejects a function of 61 lines, counting nested functions separately", () => {
    const wrap = (body: string) => `function f() {\n${body}\n}`;
    expect(objections(functionsAreShort, "src/a.ts", wrap(lines(58)))).toBe(0);
    expect(objections(functionsAreShort, "src/a.ts", wrap(lines(59)))).toBe(1);
    expect(objections(functionsAreShort, "bench/a.ts", wrap(lines(59)))).toBe(1);
    const nested = `run(() => {\n${lines(58)}\n});`;
    expect(objections(functionsAreShort, "src/a.ts", wrap(nested))).toBe(0);
    expect(objections(functionsAreShort, "src/a.ts", wrap(wrap(lines(59))))).toBe(1);
    expect(
      objections(functionsAreShort, "src/a.ts", `class A { ${wrap(lines(59)).slice(9)} }`),
    ).toBe(1);
  });
  test("allows long functions only in the wiring of a node", () => {
    const long = `function f() {\n${lines(59)}\n}`;
    expect(objections(functionsAreShort, "src/actors/node-parts.ts", long)).toBe(0);
    expect(objections(functionsAreShort, "src/actors/node-handle.ts", long)).toBe(1);
  });
  test("rejects a line of 101 columns", () => {
    expect(objections(linesAreNarrow, "scripts/a.ts", `// ${"→".repeat(97)}`)).toBe(0);
    expect(objections(linesAreNarrow, "scripts/a.ts", `// ${"→".repeat(98)}`)).toBe(1);
  });
  test("rejects escapes from the type system", () => {
    const dishonest = [
      "let x: any;",
      "f(x as any);",
      "x!.y;",
      "class A { x!: number }",
      "// @ts-ignore",
      "// @ts-expect-error because",
      "/* @ts-nocheck */",
      "// biome-ignore lint/style/useConst: because",
    ];
    for (const text of dishonest) {
      for (const path of ["src/a.ts", "bench/a.ts"]) {
        expect(objections(noTypeEscapes, path, text)).toBe(1);
      }
    }
    const honest =
      "// biome-ignore lint/a/b: Justification: a wire format.\nconst any = !x && y != z;";
    expect(objections(noTypeEscapes, "src/a.ts", honest)).toBe(0);
  });
  test("rejects generic file names and those not in kebab-case", () => {
    const bad = [
      "src/utils.ts",
      "src/api/rest/string-utils.ts",
      "src/helpers/a.ts",
      "src/log-manager.ts",
    ];
    for (const path of [...bad, "src/LogStore.ts", "src/log_store.ts"]) {
      expect(objections(fileNamesAreSpecific, path, "")).toBe(1);
    }
    for (const path of ["src/store/log-store.ts", "src/machines/raft/raft.machine.ts"]) {
      expect(objections(fileNamesAreSpecific, path, "")).toBe(0);
    }
  });
});

describe("dependencies", () => {
  const sample: Manifest = { dependencies: { xstate: "1" }, devDependencies: { "@a/b": "1" } };

  test("reports a dependency missing from the manual", () => {
    const names = (text: string) => undocumentedDependencies(sample, text).map((v) => v.message);
    expect(names("- `xstate`: the machines.\n- `@a/b`: builds.")).toEqual([]);
    expect(names("- `xstate`: the machines.\nWe use `@a/b`.")).toHaveLength(1);
    expect(names("- `xstate`:\n- `@a/b`: builds.")).toHaveLength(1);
  });
  test("reports an imported but undeclared dependency", () => {
    const found = (text: string) => undeclaredImports(parseSource("src/a.ts", text), sample).length;
    expect(found('import "xstate/graph"; import "node:fs"; import "bun"; import "./b";')).toBe(0);
    expect(found('import "@a/b/c";')).toBe(1);
  });
});
