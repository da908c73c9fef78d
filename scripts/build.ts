/**
 * `npm run build` writes the package's entry points to `dist` as JavaScript with types. The client
 * in `dist/client` is also a standalone package. npm runs this after installing a clone and before
 * packing.
 */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BunPlugin } from "bun";
import packageJson from "../package.json";
import { COMMIT_FILE } from "../src/program/version";
import { sourceCommit } from "./source-commit";

const root = join(import.meta.dir, "..");
const folder = join(root, "dist/client");

/** The source of each folder in `dist`. */
const ENTRIES = {
  client: "src/client/index",
  testing: "src/testing/index",
  server: "src/program/embedded",
  "express-session": "src/drivers/express-session",
  keyv: "src/drivers/keyv",
  unstorage: "src/drivers/unstorage",
};
type Entry = keyof typeof ENTRIES;
const entries = Object.keys(ENTRIES) as Entry[];

const FORMATS = [
  { format: "esm", script: "index.js", types: "index.d.ts" },
  { format: "cjs", script: "index.cjs", types: "index.d.cts" },
] as const;
type Format = (typeof FORMATS)[number];

/** Bun loads `balsa/server` from its source, so only other runtimes see this script. */
const NEEDS_BUN =
  'throw new Error("balsa/server needs Bun. On Node, run `balsa serve` and use " +\n' +
  '  "createClient, or use balsa/testing in tests");\n';

/** Imports the client instead of bundling it, so that its errors have the same classes. */
const sharedClient = ({ script }: Format): BunPlugin => ({
  name: "shared-client",
  setup(build) {
    build.onResolve({ filter: /\/client\/(index|client|errors)$/ }, () => ({
      path: `../client/${script}`,
      external: true,
    }));
  },
});

async function bundle(entry: Entry, format: Format): Promise<string> {
  if (entry === "server") {
    const exported = format.format === "esm" ? "export const " : "exports.";
    return `${NEEDS_BUN}${exported}startServer = undefined;\n`;
  }
  const { outputs } = await Bun.build({
    entrypoints: [join(root, `${ENTRIES[entry]}.ts`)],
    target: "browser",
    format: format.format,
    external: Object.keys(packageJson.peerDependencies),
    plugins: entry === "client" ? [] : [sharedClient(format)],
  });
  // Strip the bundler's comments with source paths.
  return (await outputs[0]?.text())?.replaceAll(/^\/\/ \S+\.[cm]?[jt]s\n/gm, "") ?? "";
}

async function buildScripts(): Promise<void> {
  for (const entry of entries) {
    for (const format of FORMATS) {
      writeFileSync(join(root, "dist", entry, format.script), await bundle(entry, format));
    }
  }
}

/** Writes the same types for `import` and `require`, because TypeScript needs a file for each. */
async function buildTypes(): Promise<void> {
  // `npm install --omit=dev` does not install the tools that generate types.
  const tools = ["typescript", "@babel/parser"].map((name) => join(root, "node_modules", name));
  if (!tools.every(existsSync)) {
    console.warn("without the development dependencies dist gets no types");
    return;
  }
  const { CLIENT_SPECIFIER, flatTypes } = await import("./flat-types");
  const texts = await flatTypes(root, Object.values(ENTRIES));
  for (const [index, entry] of entries.entries()) {
    for (const { script, types } of FORMATS) {
      const text = texts[index]?.replaceAll(CLIENT_SPECIFIER, `../client/${script}`) ?? "";
      writeFileSync(join(root, "dist", entry, types), text);
    }
  }
}

function writeManifest(): void {
  const { engines, license, version } = packageJson;
  const manifest = {
    ...{ name: "@balsa/client", version, license, engines, private: true, type: "module" },
    description: "The client of Balsa, a distributed key-value store.",
    ...{ main: "./index.cjs", types: "./index.d.cts" },
    exports: {
      ".": {
        import: { types: "./index.d.ts", default: "./index.js" },
        require: { types: "./index.d.cts", default: "./index.cjs" },
      },
    },
  };
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
}

/** Copies the client's manual, without its links to other pages. */
function writeManual(): void {
  const page = readFileSync(join(root, "docs/client.md"), "utf8")
    .replaceAll(/\[([^\]]+)\]\((?!https?:|#)[^)]+\)/g, "$1")
    .replaceAll('from "balsa"', 'from "@balsa/client"');
  writeFileSync(join(folder, "README.md"), page);
  cpSync(join(root, "LICENSE"), join(folder, "LICENSE"));
}

for (const entry of entries) {
  rmSync(join(root, "dist", entry), { recursive: true, force: true });
  mkdirSync(join(root, "dist", entry), { recursive: true });
}
await Promise.all([buildScripts(), buildTypes()]);
writeManifest();
writeManual();
writeFileSync(join(root, COMMIT_FILE), `${sourceCommit(root)}\n`);
