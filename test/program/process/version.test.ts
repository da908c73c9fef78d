import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describeVersions } from "../../../src/program/cli/versions";
import { findCommit } from "../../../src/program/process/version";

const folder = mkdtempSync(join(tmpdir(), "balsa-version-"));
afterAll(() => rmSync(folder, { recursive: true }));

const HASH = "0123456789abcdef0123456789abcdef01234567";
const ON_MAIN = "ref: refs/heads/main";

test.each<[string, Record<string, string>]>([
  ["a branch", { ".git/HEAD": ON_MAIN, ".git/refs/heads/main": HASH, "dist/commit": "outdated" }],
  ["a packed branch", { ".git/HEAD": ON_MAIN, ".git/packed-refs": `# a\n${HASH} refs/heads/main` }],
  ["a detached head", { ".git/HEAD": HASH }],
  [
    "a worktree",
    {
      ".git": "gitdir: git/tree",
      "git/tree/HEAD": ON_MAIN,
      "git/tree/commondir": "..",
      "git/refs/heads/main": HASH,
    },
  ],
  ["a Git URL that Bun installed", { ".bun-tag": HASH }],
  ["a package", { "dist/commit": "0123456789" }],
])("finds the commit of %s", (name, files) => {
  const root = join(folder, name);
  expect(findCommit(root)).toBeNull();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }
  expect(findCommit(root)).toBe("0123456789");
});

test("a bundle does not report the commit of its application", async () => {
  const root = join(folder, "application");
  mkdirSync(join(root, ".git"), { recursive: true });
  writeFileSync(join(root, ".git/HEAD"), HASH);
  const entrypoints = [join(import.meta.dir, "../../../src/program/process/version.ts")];
  const outdir = join(root, "dist/server");
  await Bun.build({ entrypoints, outdir, target: "bun" });
  expect((await import(join(outdir, "version.js"))).COMMIT).toBe("unknown");
});

test("lists the nodes of each version", () => {
  const nodes = ["1.0.0+a", null, "1.0.0+a"].map((version, at) => ({ id: at + 1, version }));
  expect(describeVersions(nodes)).toBe("\nVersion 1.0.0+a: nodes 1, 3\nVersion unknown: node 2\n");
  expect(describeVersions([{ id: 1 }])).toBe("");
});
