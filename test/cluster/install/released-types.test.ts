/**
 * The program of the previous release also compiles against the declarations that `npm run build`
 * writes, which leave out the members marked `@internal`. `test/released/types.slow.test.ts` is the
 * quick check against the source.
 */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { CLIENT_SPECIFIER, flatTypes, withDeclarations } from "../../../scripts/flat-types";
import { projectRoot } from "../../architecture/source";
import { compile, PROGRAM, SOURCES } from "../../released/compiler";

test("the program of the previous release compiles against the packaged types", async () => {
  // `balsa/simulation` also ships as source, which the quick check covers.
  const { "balsa/simulation": _, ...sources } = SOURCES;
  const paths = Object.values(sources).map((path) => relative(projectRoot, path).slice(0, -3));
  const texts = withDeclarations(projectRoot, paths, (declared) =>
    paths.map((path) => flatTypes(declared, path)),
  );
  const folder = mkdtempSync(join(tmpdir(), "balsa-types-"));
  try {
    symlinkSync(join(projectRoot, "node_modules"), join(folder, "node_modules"));
    const entries = Object.keys(sources).map((name, at) => {
      const path = join(folder, `${paths[at].replaceAll("/", "-")}.d.ts`);
      writeFileSync(path, texts[at].replaceAll(CLIENT_SPECIFIER, "balsa"));
      return [name, path];
    });
    expect(await compile(PROGRAM, { ...SOURCES, ...Object.fromEntries(entries) })).toBe("");
  } finally {
    rmSync(folder, { recursive: true });
  }
});
