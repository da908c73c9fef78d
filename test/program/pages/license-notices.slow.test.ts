/** The slow cases of `license-notices.test.ts`. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NOTICES_FILE } from "../../../src/program/pages/license-notices";
import { projectRoot } from "../../architecture/source";
import { noticedNames } from "../../support/notices";
import { runProgram } from "../../support/run-program";

const root = mkdtempSync(join(tmpdir(), "balsa-notices-"));
afterAll(() => rmSync(root, { recursive: true }));

test("the static playground has the notices of its libraries", async () => {
  const folder = join(root, "playground");
  const command = [process.execPath, "scripts/build-playground.ts", folder];
  expect(await runProgram(command, { cwd: projectRoot })).toMatchObject({ exitCode: 0 });
  const names = noticedNames(await Bun.file(join(folder, NOTICES_FILE)).text());
  expect(names).toEqual(expect.arrayContaining(["elkjs", "elysia", "preact", "xstate"]));
});
