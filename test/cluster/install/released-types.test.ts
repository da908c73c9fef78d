/**
 * The typed programs of all releases also compile against the declarations that `npm run build`
 * writes, which leave out the members marked `@internal`. `test/released/types.slow.test.ts` is the
 * quick check against the source.
 */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { CLIENT_SPECIFIER, flatTypes, withDeclarations } from "../../../scripts/flat-types";
import { compile, importName, readEntries } from "../../../scripts/released/compiler";
import { projectRoot } from "../../architecture/source";
import { releasedStatements } from "../../released/releases";

test("the programs of all releases compile against the packaged types", async () => {
  // `balsa/simulation` also ships as source, which the quick check covers.
  const { "balsa/simulation": _, ...sources } = readEntries(projectRoot);
  const statements = releasedStatements().filter((line) => !/\bsimulation\./.test(line));
  const paths = Object.values(sources).map((path) => relative(projectRoot, path).slice(0, -3));
  const texts = withDeclarations(projectRoot, paths, (declared) =>
    paths.map((path) => flatTypes(declared, path)),
  );
  const folder = mkdtempSync(join(tmpdir(), "balsa-types-"));
  try {
    symlinkSync(join(projectRoot, "node_modules"), join(folder, "node_modules"));
    const entries = Object.entries(sources).map(([name, source], at) => {
      const path = join(folder, `${importName(source === sources.balsa ? "balsa" : name)}.d.ts`);
      writeFileSync(path, texts[at].replaceAll(CLIENT_SPECIFIER, "balsa"));
      return [name, path];
    });
    expect(statements.length).toBeGreaterThan(2_000);
    expect([...(await compile(Object.fromEntries(entries), statements))]).toEqual([]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
