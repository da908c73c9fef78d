/** An installed package runs its bundle, and a clone runs its source. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { BUNDLE_FILE } from "../../../src/program/process/bundle";
import { VERSION } from "../../../src/program/process/version";
import { projectRoot } from "../../architecture/source";
import { pack, run } from "./without-bun";

const folder = mkdtempSync(join(tmpdir(), "balsa-bundle-"));
const unpacked = join(folder, "package");
afterAll(() => rmSync(folder, { recursive: true }));

const EDITED = "the edited source\n";

beforeAll(async () => {
  await run(folder, "tar", "-xf", await pack(folder));
  symlinkSync(join(projectRoot, "node_modules"), join(folder, "node_modules"));
  const edit = `export const start = () => void console.write(${JSON.stringify(EDITED)});`;
  writeFileSync(join(unpacked, "src/program/start.ts"), edit);
});

/** Copies the package, whose source was edited after its build, and returns the copy's path. */
function copyTo(path: string): string {
  const root = join(folder, path);
  cpSync(unpacked, root, { recursive: true });
  return root;
}

const versionOf = (root: string): Promise<string> =>
  run(folder, join(root, "src/balsa.sh"), "--version");

/** Checks that the bundle runs, and returns whether Bun accepted its bytecode. */
async function usesBytecode(root: string): Promise<boolean> {
  const script = 'BUN_JSC_verboseDiskCache=1 "$0" src/balsa.ts --version 2>&1';
  const output = await run(root, "sh", "-c", script, process.execPath);
  expect(output).toContain(VERSION);
  return output.includes("Cache hit");
}

describe("an installed package", () => {
  test("starts from the bytecode of its bundle", async () => {
    const root = copyTo("installed/node_modules/balsa");
    expect(await versionOf(root)).toStartWith(VERSION);
    expect(await usesBytecode(root)).toBe(true);
  });

  test("ignores bytecode with the header of another version of Bun", async () => {
    const root = copyTo("other-bun/node_modules/balsa");
    const bytecode = join(root, `${BUNDLE_FILE}.jsc`);
    writeFileSync(bytecode, readFileSync(bytecode).fill(1, 0, 4));
    expect(await usesBytecode(root)).toBe(false);
  });

  test("runs its source if it was not built", async () => {
    const root = copyTo("not-built/node_modules/balsa");
    rmSync(join(root, "dist"), { recursive: true });
    expect(await versionOf(root)).toBe(EDITED);
  });
});

describe("a clone with a stale bundle runs its source", () => {
  test("in its own folder, and linked into an application", async () => {
    const root = copyTo("clone");
    expect(await versionOf(root)).toBe(EDITED);
    const link = join(folder, "linked/node_modules/balsa");
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(root, link);
    expect(await versionOf(link)).toBe(EDITED);
    expect(await run(folder, process.execPath, join(link, "src/balsa.ts"))).toBe(EDITED);
  });

  test("inside node_modules", async () => {
    const root = copyTo("cloned/node_modules/balsa");
    mkdirSync(join(root, ".git"));
    expect(await versionOf(root)).toBe(EDITED);
  });
});

test("the bundle is strict, and has no build path, native addon or development build", () => {
  const bundle = readFileSync(join(unpacked, BUNDLE_FILE), "latin1");
  expect(bundle.split("\n", 2)[1]).toEndWith('{"use strict";');
  const both = bundle + readFileSync(join(unpacked, `${BUNDLE_FILE}.jsc`), "latin1");
  const unwanted = [`${projectRoot}/`, "msgpackr-extract/", "xstate.development"];
  expect(unwanted.filter((text) => both.includes(text))).toEqual([]);
});
