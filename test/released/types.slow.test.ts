/** The programs that follow the previous release's manual must still compile. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { flatTypes, withDeclarations } from "../../scripts/flat-types";
import { projectRoot } from "../architecture/source";
import { compile, PROGRAM } from "./compiler";

const folder = mkdtempSync(join(tmpdir(), "balsa-types-"));
afterAll(() => rmSync(folder, { recursive: true }));

function writeFile(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

test("the program that uses every name of the manual compiles", async () => {
  expect(await compile(PROGRAM)).toBe("");
});

test("the client of one package is accepted as that of the other", async () => {
  const entry = "src/client/index";
  const types = withDeclarations(projectRoot, [entry], (declared) => flatTypes(declared, entry));
  const copies = { one: writeFile("one.d.ts", types), other: writeFile("other.d.ts", types) };
  const program = `(client: import("one").Client): import("other").Client => client;`;
  expect(await compile(writeFile("clients.ts", program), copies)).toBe("");
});

test("a field of a storable generic type is storable, and a function is not", async () => {
  const program = `import type { Storable } from "balsa";
    interface Box<Type> { part: Type }
    <Type>(box: Storable<Box<Type>>): Storable<Type> | undefined => box.part;
    (value: () => void): Storable<() => void> => value;`;
  const errors = await compile(writeFile("storable.ts", program));
  expect(errors.match(/\(\d+(?=,\d+\): error)/g)).toEqual(["(4"]);
});
