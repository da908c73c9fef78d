/** Bundles the server and the CLI with Bun's bytecode, for the installed package. */
import { rmSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import type { LicenseNotices } from "../src/program/pages/license-notices";
import { BUNDLE_FILE } from "../src/program/process/bundle";

/** With any other value, the bundler chooses XState's development build, unlike the runtime. */
export const NODE_ENV = '"production"';

/**
 * Bun writes CommonJS in sloppy mode, and replaces `import.meta` with paths of the build machine.
 * This restores strict mode, and the `import.meta` that a module has in the installed source.
 */
const PRELUDE = `"use strict";
function importMetaOf(file) {
  const { dirname, join } = require("node:path");
  const path = join(__dirname, "${relative(dirname(BUNDLE_FILE), ".")}", file);
  const dir = dirname(path);
  const resolve = (specifier) => Bun.pathToFileURL(Bun.resolveSync(specifier, dir)).href;
  return { dir, path, resolve };
}`;

const installedImportMeta = (root: string): BunPlugin => ({
  name: "installed-import-meta",
  setup(build) {
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const meta = `importMetaOf(${JSON.stringify(relative(root, path))})`;
      const source = await Bun.file(path).text();
      return { contents: source.replaceAll(/\bimport\.meta(?=\.(dir|path|resolve)\b)/g, meta) };
    });
  },
});

/** Writes the bundle and its bytecode, which other versions of Bun ignore. */
export async function buildProgram(root: string, notices: LicenseNotices): Promise<void> {
  const outdir = join(root, dirname(BUNDLE_FILE));
  if (process.platform === "win32") {
    // The bundle would contain Windows paths. Without one, an installed `balsa` runs its source.
    rmSync(outdir, { recursive: true, force: true });
    return;
  }
  const { metafile } = await Bun.build({
    entrypoints: [join(root, "src/program/start.ts")],
    outdir,
    naming: basename(BUNDLE_FILE),
    target: "bun",
    // Outside a compiled binary, bytecode requires CommonJS.
    format: "cjs",
    bytecode: true,
    // Optimizing the bytecode doubles the build time, and does not shorten the start.
    optimize: { bytecode: false },
    // Names and lines stay readable in stack traces. A source map would cost each node 15 MiB.
    minify: { syntax: true },
    banner: PRELUDE,
    define: { "process.env.NODE_ENV": NODE_ENV },
    plugins: [installedImportMeta(root)],
    metafile: true,
  });
  notices.addBundle(metafile);
}
