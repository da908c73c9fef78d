import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, win32 } from "node:path";
import { LicenseNotices, packageFolder } from "../../../src/program/pages/license-notices";
import { reportFiles } from "../../../src/program/pages/static-files";
import { noticedNames } from "../../support/notices";

const root = mkdtempSync(join(tmpdir(), "balsa-notices-"));
afterAll(() => rmSync(root, { recursive: true }));

/** Writes a package under `node_modules`, and returns the path of its script. */
async function install(path: string, files: Record<string, string>, fields: object = {}) {
  const name = path.split("node_modules/").at(-1);
  const manifest = JSON.stringify({ name, version: "1.2.3", sideEffects: false, ...fields });
  const all = { "package.json": manifest, "index.js": "export default () => 1;", ...files };
  const folder = join(root, "node_modules", path);
  for (const [file, text] of Object.entries(all)) await Bun.write(join(folder, file), text);
  return join(folder, "index.js");
}

test("lists exactly the other packages whose code remains in a bundle", async () => {
  await install("@scope/outer", {
    "index.js": 'import inner from "inner"; export default () => inner();',
    "LICENSE.md": "outer terms",
    NOTICE: "outer notice",
  });
  const fields = { license: "MIT", author: { name: "Ann" }, repository: "example/inner" };
  await install("@scope/outer/node_modules/inner", {}, fields);
  await install("unused", { LICENSE: "unused terms" });
  const entry = await install("balsa", {
    "index.js":
      'import outer from "@scope/outer"; import unused from "unused"; console.log(outer);',
  });
  const notices = new LicenseNotices();
  notices.addBundle((await Bun.build({ entrypoints: [entry], metafile: true })).metafile);
  const text = new LicenseNotices(notices).render();
  expect(noticedNames(text)).toEqual(["@scope/outer", "inner"]);
  expect(text).toContain("outer terms\n\nouter notice");
  expect(text).toContain("License: MIT\nAuthor: Ann\nSource code: example/inner");
});

test("rejects a package without a license", async () => {
  const notices = new LicenseNotices();
  notices.addFile(await install("unlicensed", {}));
  expect(() => notices.render()).toThrow("unlicensed has no license");
});

test("a report has the notices of its own libraries", async () => {
  const text = Buffer.from((await reportFiles())["report-notices.txt"]).toString();
  expect(noticedNames(text)).toEqual(expect.arrayContaining(["elkjs", "preact"]));
  expect(noticedNames(text)).not.toContain("elysia");
  expect(text).toContain("Eclipse Public License");
});

test("finds the innermost package in a Windows path", () => {
  for (const name of ["inner", "@scope/inner"]) {
    const folder = win32.join("C:/My Projects/node_modules/outer/node_modules", name);
    expect(packageFolder(win32.join(folder, "lib/index.js"))).toBe(folder);
  }
});
