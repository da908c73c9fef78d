/**
 * Compiles every TypeScript example of the manual, and `schema-types.ts`, under `strict` against
 * the packed packages.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { devDependencies } from "../../../package.json";
import { projectRoot } from "../../architecture/source";
import { readPage } from "../../support/markdown";
import { pack, packClient, run } from "./without-bun";

const app = mkdtempSync(join(tmpdir(), "balsa-manual-"));
afterAll(() => rmSync(app, { recursive: true }));

const LIBRARIES = [
  ...["@elysiajs/eden", "bun-types", "@types/express-session", "croner", "keyv", "unstorage"].map(
    (name) => `${name}@${devDependencies[name]}`,
  ),
  ...["@hono/node-server@2.1.13", "@opentelemetry/api@1.9.0", "hono@4.13.28"],
  ...["valibot", "zod"].map((name) => `${name}@${devDependencies[name]}`),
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
declare function deliver(event: object, signal: AbortSignal): Promise<void>;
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

/** Returns a module for each example, padded so that errors have the page's line numbers. */
function examplesIn(page: string) {
  const text = readPage(page);
  return [...text.matchAll(/^ *```(?:ts|typescript)\b.*\n([\s\S]*?)^ *```/gm)].map((match) => {
    const line = text.slice(0, match.index).split("\n").length;
    return { file: `${page}/${line}.ts`, code: `${"\n".repeat(line)}${match[1]}export {};\n` };
  });
}

test("every TypeScript example of the manual and the README compiles", async () => {
  const pages = ["README.md", ...new Bun.Glob("{docs,examples}/**/*.md").scanSync(projectRoot)];
  const examples = pages.flatMap(examplesIn);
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
    ...{ noEmit: true, skipLibCheck: true },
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
});
