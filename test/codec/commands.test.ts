import { describe, expect, test } from "bun:test";
import { pack } from "msgpackr";
import { MalformedError } from "../../src/codec/byte-reader";
import {
  decodeAccountId,
  decodeCommand,
  decodeStored,
  encodeCommand,
  encodeCommandWithAccount,
} from "../../src/codec/commands";
import { valueInPlace } from "../../src/codec/value-slice";
import { textToKey } from "../../src/model/key";
import { valueBytes } from "../../src/model/txn-summary";
import { accountId, NO_ACCOUNT, revision, type Value } from "../../src/model/types";
import { toCommand, type WriteCall } from "../../src/simulation/cluster/write-call";
import { seededRandom } from "../support/seeded-random";

const text = (value: string): Value => ({ kind: "text", text: value });
const call = (key: string, rest: Partial<WriteCall>) =>
  toCommand({ key: textToKey(key), condition: null, idempotencyKey: null, ...rest });
const set = (key: string, value: Value, rest: Partial<WriteCall> = {}) =>
  call(key, { op: "set", value, ...rest });
const remove = (key: string, rest: Partial<WriteCall> = {}) => call(key, { op: "delete", ...rest });

const commands = [
  set("name", text("Ada")),
  set("", text("")),
  set("__proto__", text("constructor")),
  set("emoji/😀/\uFFFD/\u0000", text("naïve 日本 😀")),
  set("json", { kind: "json", json: '{"b":1,"a":[null,true]}' }),
  set("bytes", { kind: "bytes", bytes: new Uint8Array([0, 255, 128, 7]) }),
  set("no bytes", { kind: "bytes", bytes: new Uint8Array(0) }),
  set("long", text("é".repeat(70_000))),
  set("absent", text("x"), { condition: { kind: "keyIsAbsent" }, idempotencyKey: "retry-1" }),
  set("at", text("x"), { condition: { kind: "revisionIs", revision: revision(0) } }),
  set("far", text("x"), { condition: { kind: "revisionIs", revision: revision(2 ** 53 - 1) } }),
  remove("name"),
  remove("name", { condition: { kind: "revisionIs", revision: revision(7) }, idempotencyKey: "é" }),
];

describe("command encoding", () => {
  test.each(commands.map((command) => [command.success[0].key, command] as const))(
    "round-trips command %#, on key %p",
    (_key, command) => {
      expect(decodeCommand(encodeCommand(command))).toEqual(command);
    },
  );

  test.each(commands.map((command) => [command.success[0].key, command] as const))(
    "decodes command %#, on key %p, without copying its value",
    (_key, command) => {
      // Decode at an offset, as in an entry's record.
      const bytes = new Uint8Array([1, 2, 3, ...encodeCommand(command)]);
      const opened = decodeStored(bytes, 3);
      const [write] = command.success;
      expect(opened.key).toBe(write.key);
      if (write.op === "delete") return expect(opened.op).toBe("delete");
      const { end, kind, start } = opened.value;
      const content = Buffer.from(bytes.subarray(start, end));
      const values = {
        text: () => text(content.toString()),
        json: () => ({ kind: "json", json: content.toString() }),
        bytes: () => ({ kind: "bytes", bytes: new Uint8Array(content) }),
      };
      expect(values[kind]()).toEqual(write.value);
      expect(opened.value.bytes).toBe(bytes);
    },
  );

  test("keeps the version 1 encoding stable", () => {
    const hex = (command) => Buffer.from(encodeCommand(command)).toString("hex");
    expect(hex(set("k", text("v")))).toBe("970100a16bc0c000a176");
    expect(hex(set("k", { kind: "json", json: "1" }))).toBe("970100a16bc0c001a131");
    expect(hex(set("k", { kind: "bytes", bytes: new Uint8Array([9]) }))).toBe(
      "970100a16bc0c002c40109",
    );
    expect(hex(remove("k", { condition: { kind: "keyIsAbsent" }, idempotencyKey: "i" }))).toBe(
      "950101a16bc3a169",
    );
  });

  test("copies bytes when encoding and decoding", () => {
    const first = encodeCommand(set("k", { kind: "bytes", bytes: new Uint8Array([1, 2, 3]) }));
    const before = [...first];
    encodeCommand(set("other", text("overwrites the packer's buffer")));
    expect([...first]).toEqual(before);
    expect(first.buffer.byteLength).toBe(first.byteLength);

    const frame = new Uint8Array(4096);
    frame.set(first, 100);
    const decoded = decodeCommand(frame.subarray(100, 100 + first.length));
    frame.fill(0);
    expect(decoded).toEqual(set("k", { kind: "bytes", bytes: new Uint8Array([1, 2, 3]) }));
    expect(decoded.success[0].value.bytes.buffer.byteLength).toBe(3);
  });

  test("does not add properties to the input array when decoding", () => {
    const bytes = encodeCommand(set("k", text("v")));
    decodeCommand(bytes);
    expect(Object.hasOwn(bytes, "dataView")).toBe(false);
  });
});

describe("malformed commands", () => {
  const malformed: readonly (readonly [string, unknown])[] = [
    ["a map", { version: 1 }],
    ["nil", null],
    ["an empty array", []],
    ["another version", [2, 0, "k", null, null, 0, "v"]],
    ["an unknown operation", [1, 2, "k", null, null]],
    ["a key that is a number", [1, 0, 5, null, null, 0, "v"]],
    ["an idempotency key that is missing", [1, 1, "k", null]],
    ["a negative revision", [1, 1, "k", -1, null]],
    ["a broken revision", [1, 1, "k", 1.5, null]],
    ["a revision beyond exact numbers", [1, 1, "k", 2 ** 60, null]],
    ["a condition false", [1, 1, "k", false, null]],
    ["a set without a value", [1, 0, "k", null, null]],
    ["text that is bytes", [1, 0, "k", null, null, 0, new Uint8Array(1)]],
    ["bytes that are text", [1, 0, "k", null, null, 2, "v"]],
    ["an unknown value kind", [1, 0, "k", null, null, 3, "v"]],
    ["a date for a payload", [1, 0, "k", null, null, 0, new Date(0)]],
    ["a delete with a value", [1, 1, "k", null, null, 0]],
    ["a field too many", [1, 0, "k", null, null, 0, "v", 1]],
  ];
  test.each(malformed)("%s", (_what, fields) => {
    expect(() => decodeCommand(pack(fields))).toThrow(MalformedError);
  });

  test("rejects a truncated command and one with a trailing byte", () => {
    const bytes = encodeCommand(set("some key", text("some value"), { idempotencyKey: "i" }));
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeCommand(bytes.slice(0, length))).toThrow(MalformedError);
    }
    expect(() => decodeCommand(new Uint8Array([...bytes, 0]))).toThrow(MalformedError);
  });

  test("rejects a version 2 command with the wrong number of fields", () => {
    const raise = encodeCommand({ op: "raiseLevel", level: 4, idempotencyKey: null });
    for (const header of [0x92, 0x94]) {
      expect(() => decodeCommand(new Uint8Array([header, ...raise.slice(1)]))).toThrow("fields");
    }
  });

  test("decodes random bytes or throws MalformedError, and stays usable", () => {
    const { random, seed } = seededRandom();
    const valid = encodeCommand(set("some key", text("some value")));
    for (let round = 0; round < 20_000; round++) {
      const bytes = valid.slice(0, 1 + Math.floor(random() * valid.length));
      for (let flips = 0; flips < 4; flips++) {
        bytes[Math.floor(random() * bytes.length)] = Math.floor(random() * 256);
      }
      try {
        expect(decodeCommand(bytes).op).toBeString();
      } catch (error) {
        if (!(error instanceof MalformedError)) {
          throw new Error(`seed ${seed}: ${Buffer.from(bytes).toString("hex")}`, { cause: error });
        }
      }
    }
    expect(decodeCommand(valid)).toEqual(set("some key", text("some value")));
  });

  test("wraps a command with the ID of the account that issued it", () => {
    const command = set("some key", text("some value"));
    const bytes = encodeCommandWithAccount(accountId(300), command);
    expect(decodeAccountId(bytes)).toBe(accountId(300));
    expect(decodeCommand(bytes)).toEqual(command);
    expect(decodeAccountId(encodeCommandWithAccount(NO_ACCOUNT, command))).toBe(NO_ACCOUNT);
    expect(encodeCommandWithAccount(NO_ACCOUNT, command)).toEqual(encodeCommand(command));
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeCommand(bytes.slice(0, length))).toThrow(MalformedError);
    }
    const twice = new Uint8Array([...bytes.slice(0, 5), ...bytes]);
    expect(() => decodeCommand(twice)).toThrow(MalformedError);
  });
});

test("a command that cannot be encoded leaves nothing in the next one", () => {
  const unsafe = revision(2 ** 60);
  const compact = (at) => ({ op: "compact", idempotencyKey: null, revision: at });
  const pairs = [
    [
      set("a", text("1")),
      set("a", text("1"), { condition: { kind: "revisionIs", revision: unsafe } }),
    ],
    [compact(1), compact(unsafe)],
  ];
  for (const [valid, invalid] of pairs) {
    const expected = encodeCommand(valid);
    expect(() => encodeCommand(invalid)).toThrow("safe integer");
    expect(encodeCommand(valid)).toEqual(expected);
  }
});

test.each([text("\ufeffé😀"), text(""), { kind: "json", json: '{"é":1}' }])(
  "a stored transaction refers to its input for the value %j",
  (value) => {
    const put = { op: "put", key: "k", value, lease: 0, wantsPrevious: false };
    const txn = { op: "txn", idempotencyKey: null, compares: [], success: [put], failure: [] };
    const input = encodeCommand(txn);
    const stored = decodeStored(input).success[0].value;
    const { bytes, end, kind, start } = valueInPlace(stored);
    expect(bytes).toBe(input);
    expect([kind, bytes.slice(start, end)]).toEqual([value.kind, valueInPlace(value).bytes]);
    expect([stored[kind], valueBytes(stored)]).toEqual([value[kind], valueBytes(value)]);
    expect(decodeCommand(input)).toStrictEqual(txn);
  },
);
