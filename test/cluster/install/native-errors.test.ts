/** No fault can be preloaded into native code, so this compiles a program that fails by itself. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compile } from "../../../scripts/compile";

const folder = mkdtempSync(join(tmpdir(), "balsa-native-"));
afterAll(() => rmSync(folder, { recursive: true }));

test("a failed assertion in native code names its function, file and line", () => {
  const outfile = join(folder, "program");
  compile({ entry: join(import.meta.dir, "failing-program.ts"), outfile, isNative: true });
  const { exitCode, stderr } = Bun.spawnSync([outfile]);
  expect(stderr.toString()).toMatch(
    /^balsa: assertion_failed: the flush has failed, at onFlushed \(.*failing-program\.ts:10:\d+\);/,
  );
  expect(exitCode).toBe(1);
});
