/**
 * A typed program of each release must still compile. `scripts/record-release.ts` generated each
 * `*.program.txt` from that release's code: never edit one, and never record it from later code.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { flatTypes, withDeclarations } from "../../scripts/flat-types";
import { compile, readEntries } from "../../scripts/released/compiler";
import { generateProgram } from "../../scripts/released/typed-program";
import { projectRoot } from "../architecture/source";
import { releasedStatements } from "./releases";

const folder = mkdtempSync(join(tmpdir(), "balsa-types-"));
afterAll(() => rmSync(folder, { recursive: true }));

function writeFile(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

test("the programs of all releases compile", async () => {
  expect([...(await compile(readEntries(projectRoot), releasedStatements()))]).toEqual([]);
});

test("the client of one package is accepted as that of the other", async () => {
  const entry = "src/client/index";
  const types = withDeclarations(projectRoot, [entry], (declared) => flatTypes(declared, entry));
  const copies = { one: writeFile("one.d.ts", types), other: writeFile("other.d.ts", types) };
  const statement = "const client: other.Client = a<one.Client>()";
  expect([...(await compile(copies, [statement]))]).toEqual([]);
});

test("a field of a storable generic type is storable, as in 0.6.0", async () => {
  const statement =
    "interface Box<Type> { part: Type }; " +
    "<Type>(box: client.Storable<Box<Type>>): client.Storable<Type> | undefined => box.part";
  const entries = { client: join(projectRoot, "src/client/index.ts") };
  expect([...(await compile(entries, [statement]))]).toEqual([]);
});

test("each statement is stored once", () => {
  const statements = releasedStatements();
  expect(statements).toHaveLength(new Set(statements).size);
});

describe("a generated program", () => {
  const LIBRARY = `
    export interface Options { wait?: number | string; mode?: "fast" | "safe" | undefined }
    export interface Item { key: string; tags: { name: string }[]; state: "new" | "old" }
    export type Change = { type: "set"; value: string } | { type: "delete" };
    export type Work = (token: number) => string | Promise<string>;
    export interface Clock { now(): number }
    export declare class Store {
      limit: number;
      get(key: string, options?: Options): Promise<Item>;
      watch(): AsyncIterable<Change>;
      lock(work: Work): void;
    }
    export declare function open(clock?: Clock): Store;
    interface Failure<Code> { code: Code; facts: Code extends "full" ? { max: 9 } : object }
    export type AnyFailure = Failure<"full"> | Failure<"lost">;
    export declare function fails<Code extends AnyFailure["code"]>(
      error: unknown, code: Code): error is Extract<AnyFailure, { code: Code }>;
    export type Unused = number;
    export {};`;
  const BREAKING = {
    "a removed type": ["export type Unused", "type Unused"],
    "a removed function": ["export declare function", "declare function"],
    "a removed method": ["lock(work: Work): void;", ""],
    "a field that is no longer writable": ["limit:", "readonly limit:"],
    "a removed option": ["wait?: number | string;", ""],
    "an option that one method has lost": ["options?: Options", 'options?: Pick<Options, "mode">'],
    "a narrower option": ["number | string", "number"],
    "a removed value of an option": ['"fast" | ', ""],
    "an option that rejects undefined": [" | undefined", ""],
    "a required option": ["wait?", "wait"],
    "a required parameter": ["options?", "options"],
    "a removed nested field": ["{ name: string }", "{ id: string }"],
    "a field that may be absent": ["key: string; tags", "key?: string; tags"],
    "a result that may be null": ["Promise<Item>", "Promise<Item | null>"],
    "a renamed value of a result": ['"old"', '"stale"'],
    "a removed field of a variant": ["; value: string", ""],
    "a callback with one more parameter": ["token: number", "token: number, more: string"],
    "a callback with one parameter less": ["token: number", ""],
    "a callback that must be asynchronous": ["string | Promise<string>", "Promise<string>"],
    "a removed fact of one error": ["{ max: 9 }", "object"],
    "a guard that no longer narrows": ["error is Extract<AnyFailure, { code: Code }>", "boolean"],
    "one more method to implement": ["now(): number", "now(): number; sleep(): void"],
  };
  const COMPATIBLE = {
    "a new option": ["wait?", "signal?: AbortSignal; wait?"],
    "a wider option": ["number | string", "number | string | Date"],
    "a new field": ["key: string; tags", "key: string; size: number; tags"],
    "a new value of a result": ['"old"', '"old" | "older"'],
    "a new variant": ['{ type: "delete" }', '{ type: "delete" } | { type: "touch" }'],
    "a new method": ["limit:", "close(): void; limit:"],
  };

  test("fails for each breaking change, and for no compatible one", async () => {
    const original = { lib: writeFile("lib.d.ts", LIBRARY) };
    const { lines, rejected } = await generateProgram(original, () => false);
    expect([...rejected]).toEqual([]);
    const changes = Object.entries({ ...BREAKING, ...COMPATIBLE });
    const entries = changes.map(([, [before, after]], at) => {
      expect(LIBRARY).toContain(before);
      return [`lib${at}`, writeFile(`lib${at}.d.ts`, LIBRARY.replace(before, after))];
    });
    const program = entries.flatMap(([name]) => lines.map((line) => line.replaceAll("lib", name)));
    const failed = [...(await compile(Object.fromEntries(entries), program)).keys()].join();
    const detected = changes.filter((_, at) => failed.includes(`lib${at}.`)).map(([name]) => name);
    expect(detected).toEqual(Object.keys(BREAKING));
  });
});
