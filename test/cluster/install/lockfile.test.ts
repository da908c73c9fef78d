/** An install must not change a clone, or `git pull` refuses to upgrade it. */
import { expect, test } from "bun:test";
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { run } from "./without-bun";

const FILES = ["package.json", "package-lock.json", ".npmrc"];
const FLAGS = ["--ignore-scripts", "--prefer-offline", "--omit=dev", "--omit=optional"];

test.each(["11.21.3", "12.2.3"])("npm %s leaves the lockfile unchanged", async (version) => {
  const clone = mkdtempSync(join(tmpdir(), "balsa-lockfile-"));
  using _ = { [Symbol.dispose]: () => rmSync(clone, { recursive: true }) };
  for (const name of FILES) copyFileSync(join(projectRoot, name), join(clone, name));
  await run(clone, "npx", "--yes", `npm@${version}`, "install", ...FLAGS);
  for (const name of FILES) {
    expect(readFileSync(join(clone, name), "utf8")).toBe(
      readFileSync(join(projectRoot, name), "utf8"),
    );
  }
});
