/**
 * `npm run build:binary [target …]` builds one executable with the server, the CLI, the web pages
 * and the Bun runtime. The default target is this machine. For `linux-x64`, `linux-arm64`,
 * `darwin-x64` and `darwin-arm64`, Bun downloads the matching runtime.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allPageFiles, reportFiles } from "../src/program/pages/static-files";
import { NODE_ENV } from "./build-program";
import { sourceCommit } from "./source-commit";

const root = join(import.meta.dir, "..");
const targets = process.argv.slice(2);
const folder = mkdtempSync(join(tmpdir(), "balsa-binary-"));
try {
  const files: string[] = [];
  const pages = [...(await allPageFiles()), ...Object.entries(await reportFiles())];
  for (const [name, bytes] of pages) {
    // Bun bundles `.js` and `.css` files, but embeds files with unknown extensions unchanged.
    files.push(join(folder, `${name}.embedded`));
    writeFileSync(files.at(-1) ?? "", bytes);
  }
  mkdirSync(join(root, "dist"), { recursive: true });
  for (const target of targets.length > 0 ? targets : [null]) {
    const file = join(root, "dist", target === null ? "balsa" : `balsa-${target}`);
    const child = Bun.spawnSync([
      ...[process.execPath, "build", "--compile", "--minify-syntax", "--asset-naming=[name].[ext]"],
      // Precompiled bytecode halves the startup time. Top-level `await` requires the ESM format.
      ...["--bytecode", "--format=esm"],
      // Do not load settings from the working directory, which belongs to another project.
      ...["--no-compile-autoload-dotenv", "--no-compile-autoload-bunfig"],
      ...["--define", `process.env.NODE_ENV=${NODE_ENV}`],
      ...["--define", `BUILD_COMMIT=${JSON.stringify(sourceCommit(root))}`],
      ...(target === null ? [] : [`--target=bun-${target}`]),
      ...[join(root, "src/balsa.ts"), ...files, "--outfile", file],
    ]);
    if (child.exitCode !== 0) throw new Error(`${child.stdout}${child.stderr}`);
    console.log(file);
  }
} finally {
  rmSync(folder, { recursive: true });
}
