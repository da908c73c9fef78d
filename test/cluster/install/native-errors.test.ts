/** No fault can be preloaded into native code, so this compiles a program that fails by itself. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compile, findWarnings } from "../../../scripts/compile";

const folder = mkdtempSync(join(tmpdir(), "balsa-native-"));
afterAll(() => rmSync(folder, { recursive: true }));

test("a failed assertion in native code names its function, file and line", () => {
  const outfile = join(folder, "program");
  compile({ entry: join(import.meta.dir, "failing-program.ts"), outfile, isNative: true });
  const { exitCode, stderr } = Bun.spawnSync([outfile]);
  expect(stderr.toString()).toMatch(
    /^balsa: assertion_failed: planted, at onFlushed \(.*failing-program\.ts:10:\d+\);/,
  );
  expect(exitCode).toBe(1);
});

test("the build recognizes the compiler's warnings", () => {
  const entry = join(folder, "dynamic.js");
  writeFileSync(entry, "await import(process.argv[2]);");
  const output = compile({ entry, outfile: join(folder, "dynamic"), isNative: true });
  expect(findWarnings(output, folder)).toEqual([expect.stringContaining("dynamic.js:1")]);
  expect(findWarnings(output, import.meta.dir)).toEqual([]);
});
