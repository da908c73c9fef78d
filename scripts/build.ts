/**
 * `npm run build` writes the client to `dist/client` as a standalone JavaScript package with types.
 * npm runs it after installing a clone and before packing.
 */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import packageJson from "../package.json";

const root = join(import.meta.dir, "..");
const folder = join(root, "dist/client");

async function buildScript(format: "esm" | "cjs", name: string): Promise<void> {
  const { outputs } = await Bun.build({
    entrypoints: [join(root, "src/client/index.ts")],
    target: "browser",
    format,
  });
  // Strip the bundler's comments with source paths.
  const text = (await outputs[0]?.text())?.replaceAll(/^\/\/ \S+\.m?[jt]s\n/gm, "") ?? "";
  writeFileSync(join(folder, name), text);
}

/** Writes the same types for `import` and `require`, because TypeScript needs a file for each. */
async function buildTypes(): Promise<void> {
  // `npm install --omit=dev` does not install the tools that generate types.
  const tools = ["typescript", "@babel/parser"].map((name) => join(root, "node_modules", name));
  if (!tools.every(existsSync)) {
    console.warn("without the development dependencies dist/client gets no types");
    return;
  }
  const { flatTypes } = await import("./flat-types");
  const types = await flatTypes(root);
  for (const name of ["index.d.ts", "index.d.cts"]) writeFileSync(join(folder, name), types);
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

rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
await Promise.all([buildScript("esm", "index.js"), buildScript("cjs", "index.cjs"), buildTypes()]);
writeManifest();
writeManual();
