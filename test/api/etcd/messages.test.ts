import { describe, expect, test } from "bun:test";
import { decode, encode } from "../../../src/api/etcd/protocol/binary";
import { fromJson, toJson } from "../../../src/api/etcd/protocol/json";
import type { MessageName } from "../../../src/api/etcd/protocol/messages";
import { ENUMS, MESSAGES } from "../../../src/api/etcd/protocol/tables";
import { DEPTH_MAX } from "../../../src/api/grpc/protobuf";
import { type Field, MalformedMessage, messageFields } from "../../../src/api/grpc/schema";
import { type SeededRandom, seededRandom } from "../../support/seeded-random";

const bytes = (text: string) => new Uint8Array(Buffer.from(text));
const hex = (data: Uint8Array) => Buffer.from(data).toString("hex");
const names = Object.keys(MESSAGES) as MessageName[];

/** Boundary values of varints and 64-bit integers. */
const NUMBERS = [0, 1, 127, 128, 16_383, 16_384, 2 ** 28, 2 ** 31, 2 ** 32 - 1];
const INTEGERS = [...NUMBERS, 2 ** 32, 2 ** 35, Number.MAX_SAFE_INTEGER];
const BIG = [0n, 1n, 128n, 2n ** 32n, 2n ** 53n + 1n, 2n ** 63n - 1n];

function randomValue(type: string, random: SeededRandom, depth: number): unknown {
  const { pick } = random;
  switch (type) {
    case "bool":
      return pick([true, false]);
    case "string":
      return pick(["", "a", "ö€😀", "x".repeat(200)]);
    case "bytes":
      return new Uint8Array(pick([0, 1, 127, 128, 5000])).fill(pick([0, 200]));
    case "uint32":
      return pick(NUMBERS);
    case "uint64":
      return pick(INTEGERS);
    case "int64":
      return pick([...INTEGERS, -1, -(2 ** 40)]);
    case "biguint64":
      return pick([...BIG, 2n ** 64n - 1n]);
    case "bigint64":
      return pick([...BIG, -1n, -(2n ** 63n)]);
  }
  if (type in ENUMS) return pick(ENUMS[type as keyof typeof ENUMS]);
  return depth > 3 ? null : randomMessage(type, random, depth + 1);
}

function randomMessage(name: string, random: SeededRandom, depth = 0): Record<string, unknown> {
  const value = ({ type, isRepeated }: Field) => {
    if (!isRepeated) return randomValue(type, random, depth);
    const elements = Array.from({ length: random.below(4) }, () =>
      randomValue(type, random, depth),
    );
    return elements.filter((element) => element !== null);
  };
  return Object.fromEntries(
    (messageFields(MESSAGES, name) ?? []).map((field) => [field.name, value(field)]),
  );
}

describe("protobuf", () => {
  test("writes the bytes that the specification requires", () => {
    const put = encode("PutRequest", { key: bytes("a"), value: bytes("bc"), lease: 300n });
    expect(hex(put)).toBe("0a0161120262631" + "8ac02");
    const header = encode("PutResponse", { header: { revision: -1 } });
    expect(hex(header)).toBe("0a0b18ffffffffffffffffff01");
    expect(hex(encode("Compare", { range_end: bytes("z"), result: "NOT_EQUAL" }))).toBe(
      "080382040" + "17a",
    );
  });
  test("round-trips every message", () => {
    const random = seededRandom("messages");
    for (let round = 0; round < 300; round++) {
      const name = random.pick(names);
      const message = randomMessage(name, random);
      expect(decode(name, encode(name, message))).toEqual(message as never);
    }
  });
  test("reads a missing field as zero, and skips an unknown one", () => {
    const unknown = "a00601" + "a1060102030405060708" + "a20602aabb" + "a50601020304";
    expect(decode("LeaseRevokeRequest", Buffer.from(`${unknown}0807`, "hex"))).toEqual({ ID: 7n });
    expect(decode("WatchResponse", new Uint8Array(0))).toEqual({
      header: null,
      watch_id: 0n,
      created: false,
      canceled: false,
      compact_revision: 0,
      cancel_reason: "",
      fragment: false,
      events: [],
    });
  });
  test("reads repeated numbers both packed and unpacked", () => {
    const filters = ["NODELETE", "NOPUT"] as const;
    for (const form of ["2a020100", "28012800"]) {
      expect(decode("WatchCreateRequest", Buffer.from(form, "hex")).filters).toEqual([...filters]);
    }
  });
  test("reads an enum's unknown number as unrecognized", () => {
    expect(decode("RangeRequest", Buffer.from("2863", "hex")).sort_order).toBe("UNRECOGNIZED");
  });
  test("rejects malformed input", () => {
    const malformed = {
      "cut off in a number": "18ff",
      "cut off in a value": "0a05616263",
      "a longer number than 64 bits": "18ffffffffffffffffffffff01",
      "a number where bytes belong": "0801",
      "an unknown wire type": "0f",
      "a fixed field that is cut off": "a1060102",
    };
    for (const form of Object.values(malformed)) {
      expect(() => decode("PutRequest", Buffer.from(form, "hex"))).toThrow(MalformedMessage);
    }
    expect(() => decode("Member", Buffer.from("1201ff", "hex"))).toThrow(MalformedMessage);
  });
  test("refuses messages that are nested too deeply", () => {
    const lengthOf = ({ length }: Uint8Array) =>
      length === 0 ? [0] : encode("WatchCancelRequest", { watch_id: BigInt(length) }).subarray(1);
    let message = new Uint8Array(0);
    for (let depth = 0; depth < DEPTH_MAX; depth += 2) {
      const operation = [0x22, ...lengthOf(message), ...message];
      message = new Uint8Array([0x12, ...lengthOf(new Uint8Array(operation)), ...operation]);
    }
    expect(() => decode("TxnRequest", message)).toThrow("nested too deeply");
  });
});

describe("the gateway's JSON", () => {
  test("round-trips every message", () => {
    const random = seededRandom("json");
    for (let round = 0; round < 300; round++) {
      const name = random.pick(names);
      const message = randomMessage(name, random);
      expect(fromJson(name, JSON.stringify(toJson(name, message)))).toEqual(message as never);
    }
  });
  test("omits zeros, and writes 64-bit numbers as strings and bytes as base64", () => {
    const kv = { key: bytes("a"), value: new Uint8Array(0), mod_revision: 2, lease: 0n };
    const events = [
      { type: "PUT", kv },
      { type: "DELETE", kv: {} },
    ] as const;
    expect(toJson("WatchResponse", { watch_id: 0n, created: false, events, header: {} })).toEqual({
      header: {},
      events: [{ kv: { key: "YQ==", mod_revision: "2" } }, { type: "DELETE", kv: {} }],
    });
  });
  test("accepts both formats of field names, numbers and enums", () => {
    const expected = { key: bytes("a"), range_end: bytes("b"), limit: 5, sort_order: "DESCEND" };
    for (const text of [
      '{"key": "YQ==", "range_end": "Yg==", "limit": "5", "sort_order": "DESCEND"}',
      '{"key": "YQ", "rangeEnd": "Yg=\\r\\n=", "limit": 5, "sortOrder": 2, "other": {}}',
    ]) {
      expect(fromJson("RangeRequest", text)).toMatchObject(expected);
    }
  });
  test("preserves a lease ID that a double would round", () => {
    const expected = { ID: 7_587_869_274_423_312_397n };
    expect(fromJson("LeaseKeepAliveRequest", '{"ID": 7587869274423312397}')).toEqual(expected);
    expect(fromJson("LeaseKeepAliveRequest", '{"ID": "7587869274423312397"}')).toEqual(expected);
  });
  test("parses an empty body as an empty message", () => {
    expect(fromJson("MemberListRequest", " ")).toEqual({ linearizable: false });
  });
  test("rejects malformed input", () => {
    const deep = `${'{"success": [{"request_txn": '.repeat(50_000)}{}${"}]}".repeat(50_000)}`;
    for (const text of [
      "{",
      "[]",
      "null",
      '{"key": 1}',
      '{"key": "a b"}',
      '{"limit": 1.5}',
      '{"limit": "9223372036854775808"}',
      '{"serializable": "yes"}',
      '{"sort_order": "UP"}',
    ]) {
      expect(() => fromJson("RangeRequest", text)).toThrow(MalformedMessage);
    }
    expect(() => fromJson("TxnRequest", deep)).toThrow(MalformedMessage);
    expect(() => fromJson("TxnRequest", '{"success": {}}')).toThrow(MalformedMessage);
  });
});
