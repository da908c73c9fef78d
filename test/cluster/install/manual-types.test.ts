/**
 * Compiles every TypeScript example of the manual, and `schema-types.ts`, under `strict` against
 * the packed packages. Node must also be able to load each example.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { devDependencies } from "../../../package.json";
import { projectRoot } from "../../architecture/source";
import { allExamples, readPage } from "../../support/markdown";
import { pack, packClient, run } from "./without-bun";

const app = mkdtempSync(join(tmpdir(), "balsa-manual-"));
afterAll(() => rmSync(app, { recursive: true }));

const LIBRARIES = [
  ...["@elysiajs/eden", "bun-types", "@types/express-session", "croner", "keyv", "unstorage"].map(
    (name) => `${name}@${devDependencies[name]}`,
  ),
  ...["@hono/node-server@2.1.13", "@opentelemetry/api@1.9.0", "hono@4.13.28"],
  ...["express-session", "valibot", "zod"].map((name) => `${name}@${devDependencies[name]}`),
  "vitest@5.1.2",
];

/** What examples use without defining it: an earlier example's object, or the reader's function. */
const CONTEXT = `
declare const balsa: import("balsa/testing").TestBalsa;
declare const client: import("@balsa/client").Client;
declare const createClient: typeof import("@balsa/client").createClient;
declare const expect: typeof import("vitest").expect;
declare const sim: import("balsa/simulation").Simulation;
declare const startBalsa: typeof import("balsa/testing").startBalsa;
declare function convertPage(input: string, signal: AbortSignal): Promise<string>;
declare function deliver(event: object, signal: AbortSignal): Promise<void>;
declare function listPages(url: string, signal: AbortSignal): Promise<string[]>;
declare function makeReport(signal: AbortSignal): Promise<string>;
declare function runJobs(token: number, signal: AbortSignal): Promise<void>;
declare function sendMail(to: string, options: { signal: AbortSignal }): Promise<void>;
declare function serveTenants(stop: AbortSignal, isMine: (name: string) => boolean): Promise<void>;
declare function startBackup(options: { token: number; signal: AbortSignal }): Promise<void>;
`;

function write(file: string, text: string): void {
  mkdirSync(dirname(join(app, file)), { recursive: true });
  writeFileSync(join(app, file), text);
}

/** Each module is padded, so that errors have the page's line numbers. */
const examples = allExamples().map(({ code, line, page }) => ({
  file: `${page}/${line}.ts`,
  code: `${"\n".repeat(line)}${code}export {};\n`,
}));

/**
 * Node parses and links all modules of a program before it runs the first. That one throws, so no
 * example runs, and any other error is a refusal.
 */
const LOADER = `
import { writeFileSync } from "node:fs";
for (const [at, file] of process.argv.slice(2).entries()) {
  const stop = "data:text/javascript,throw 'linked'//" + at;
  const imports = [stop, "./" + file].map((url) => "import " + JSON.stringify(url));
  writeFileSync(at + ".mjs", imports.join(";"));
  const report = (error) => error === "linked" || console.log(file, error.message);
  await import("./" + at + ".mjs").catch(report);
}
`;

test("every TypeScript example of the manual and README compiles, and loads in Node", async () => {
  expect(examples.length).toBeGreaterThan(40);
  for (const { code, file } of examples) write(file, code);
  write(
    "docs/applications/queues/schedules.md/schedules.ts",
    readPage("examples/reports/schedules.ts").replace('"balsa"', '"@balsa/client"'),
  );
  write("context.d.ts", CONTEXT);
  write("schema-types.ts", readPage("test/cluster/install/schema-types.ts"));
  write("package.json", '{"private":true,"type":"module"}');
  const compilerOptions = {
    ...{ strict: true, module: "nodenext", target: "esnext", types: ["bun-types"] },
    ...{ noEmit: true, skipLibCheck: true, allowImportingTsExtensions: true },
  };
  const files = ["context.d.ts", "schema-types.ts", ...examples.map(({ file }) => file)];
  write("tsconfig.json", JSON.stringify({ compilerOptions, files }));
  const packages = [await pack(app), await packClient(app), ...LIBRARIES];
  await run(
    app,
    "npm",
    "install",
    "--no-audit",
    "--prefer-offline",
    "--ignore-scripts",
    "--omit=optional",
    ...packages,
  );
  expect(await run(app, join(projectRoot, "node_modules/.bin/tsc"), "-p", ".")).toBe("");
  write("load.mjs", LOADER);
  const forNode = examples.filter(({ code }) => !/ from "bun[:"]/.test(code));
  expect(await run(app, "node", "load.mjs", ...forNode.map(({ file }) => file))).toBe("");
});
