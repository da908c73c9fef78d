import { describe, expect, test } from "bun:test";
import type { Value } from "../../../../src/model/types";
import { invalidRequest, testApi } from "../test-api";

const MIB = 1024 * 1024;
const json = { "Content-Type": "application/json" };
const text = { "Content-Type": "text/plain" };

/** Sends a body with PUT, and returns the value that reached the node. */
async function stored(
  body: string | Uint8Array<ArrayBuffer>,
  headers: Record<string, string>,
): Promise<Value | undefined> {
  const { send, node } = testApi();
  expect((await send("PUT", "/v1/kv/k", { body, headers })).status).toBe(200);
  return node.items.get("k")?.value;
}

describe("a value", () => {
  const jsonValues = [
    ...["null", "true", "0", "-0", "-1.5", "1.0", "1E2", "1e21", "[]", "{}"],
    ...['{"a":[1,{"b":null}]}', '{"2":1,"10":[-0],"1":0}', '["\\u00e9\\/"]'],
  ];
  for (const value of jsonValues) {
    test(`${value} is stored and returned verbatim`, async () => {
      const { send, node } = testApi();
      for (const body of [
        `{"value": ${value}, "key": "k"}`,
        `{ "\\u006bey" : "k", "value":\n${value.replaceAll(",", " ,\t")}\r}`,
      ]) {
        await send("POST", "/set", { body });
        expect(node.items.get("k")?.value).toEqual({ kind: "json", json: value });
        expect((await send("GET", "/get/k")).text).toStartWith(`{"key":"k","value":${value},"cre`);
      }
      const accept = { Accept: "application/octet-stream" };
      expect((await send("GET", "/v1/kv/k", { headers: accept })).text).toBe(value);
      expect(await stored(value, json)).toEqual({ kind: "json", json: value });
    });
  }

  test("of JSON keeps the order of its members, and members named like built-ins", async () => {
    const value = '{"z":1,"__proto__":{"x":1},"constructor":2,"a":"é\\u0001"}';
    expect(await stored(value, json)).toEqual({ kind: "json", json: value });
  });
  test("that is a JSON string is stored as text", async () => {
    expect(await stored('"caf\\u00e9 \\ud83c\\udf32"', json)).toEqual({
      kind: "text",
      text: "café 🌲",
    });
    const { send, node } = testApi();
    await send("POST", "/set", { body: '{"key":"k","value":""}' });
    expect(node.items.get("k")?.value).toEqual({ kind: "text", text: "" });
  });
  test("is stored as text, JSON or bytes according to its content type", async () => {
    const plain = { kind: "text" as const, text: "a=1&b" };
    const form = "application/x-www-form-urlencoded";
    for (const type of ["text/plain", "Text/CSV; charset=UTF-8", form]) {
      expect(await stored("a=1&b", { "Content-Type": type })).toEqual(plain);
    }
    const bytes = new Uint8Array([0, 255, 254]);
    for (const type of ["application/octet-stream", "image/png", "application/x+json"]) {
      expect(await stored(bytes, { "Content-Type": type })).toEqual({ kind: "bytes", bytes });
    }
    expect(await stored(bytes, {})).toEqual({ kind: "bytes", bytes });
    const charset = { "Content-Type": "application/json; charset=utf-8" };
    expect(await stored("[1, 2]", charset)).toEqual({ kind: "json", json: "[1,2]" });
  });
  test("of text keeps a byte order mark and may be empty", async () => {
    expect(await stored("\ufeffa", text)).toEqual({ kind: "text", text: "\ufeffa" });
    expect(await stored("", text)).toEqual({ kind: "text", text: "" });
  });

  test("may be sent in UTF-16, as JSON and as marked text", async () => {
    const value = '{"é":"🌲"}';
    for (const mark of ["\ufeff", ""]) {
      const littleEndian = new Uint8Array(Buffer.from(mark + value, "utf16le"));
      const bigEndian = new Uint8Array(Buffer.from(littleEndian).swap16());
      for (const [body, charset] of [
        [littleEndian, "utf-16"],
        [bigEndian, "UTF-16BE"],
      ] as const) {
        expect(await stored(body, json)).toEqual({ kind: "json", json: value });
        const marked = { "Content-Type": mark ? "text/plain" : `text/plain; charset=${charset}` };
        expect(await stored(body, marked)).toEqual({ kind: "text", text: value });
      }
    }
    expect(await stored(`\ufeff${value}`, json)).toEqual({ kind: "json", json: value });
  });

  test("cannot be partially replaced with Content-Range", async () => {
    const { send, node } = testApi();
    const headers = { "Content-Range": "bytes 0-0/9" };
    const detail = "partial writes are not supported; send the whole value without Content-Range";
    const response = await send("PUT", "/v1/kv/k", { body: "x", headers });
    expect(response.json()).toEqual(invalidRequest(detail));
    expect(node.entries).toEqual([]);
  });

  test("of bytes is returned as base64 or raw", async () => {
    const { send } = testApi();
    const bytes = new Uint8Array([0, 255, 16]);
    await send("PUT", "/v1/kv/k", { body: bytes });
    const facts = { create_revision: 1, mod_revision: 1, version: 1 };
    const shown = { key: "k", value: "AP8Q", encoding: "base64", ...facts };
    expect((await send("GET", "/get/k")).json()).toEqual(shown);
    expect((await send("GET", "/v1/kv/k")).json()).toEqual(shown);
    const raw = await send("GET", "/v1/kv/k", { headers: { Accept: "application/octet-stream" } });
    expect(raw.bytes).toEqual(bytes);
    expect(raw.headers.get("content-type")).toBe("application/octet-stream");
    expect(raw.headers.get("etag")).toBe('"1"');
  });
  test("is returned raw as unquoted text or compact JSON if Accept includes bytes", async () => {
    const { send } = testApi();
    const accept = { Accept: "text/html, Application/Octet-Stream;q=0.9" };
    await send("PUT", "/v1/kv/t", { body: "é", headers: text });
    expect((await send("GET", "/v1/kv/t", { headers: accept })).text).toBe("é");
    await send("PUT", "/v1/kv/j", { body: "[ 1 ]", headers: json });
    expect((await send("GET", "/v1/kv/j", { headers: accept })).text).toBe("[1]");
    const any = await send("GET", "/v1/kv/j", { headers: { Accept: "*/*" } });
    expect(any.json()).toMatchObject({ value: [1] });
  });
});

describe("a body with a Content-Encoding is rejected", () => {
  const bodies: readonly (readonly [method: string, path: string])[] = [
    ["PUT", "/v1/kv/k"],
    ["POST", "/set"],
    ["POST", "/v1/txn"],
    ["POST", "/v1/compact"],
    ["POST", "/v1/leases"],
    ["POST", "/v1/locks/l"],
    ["POST", "/v1/cluster/members"],
  ];
  for (const [method, path] of bodies) {
    test(`${method} ${path}`, async () => {
      const { send, node } = testApi();
      const body = Bun.gzipSync('{"key":"k","value":1}');
      const response = await send(method, path, { body, headers: { "Content-Encoding": "gzip" } });
      expect(response.json()).toMatchObject({
        status: 415,
        code: "unsupported_encoding",
        detail: expect.stringContaining("Content-Encoding gzip; send it uncompressed"),
        outcome: "not_applied",
      });
      expect(response.headers.get("accept-encoding")).toBe("identity");
      expect(node.entries).toEqual([]);
    });
  }
  test("unless the encoding is identity", async () => {
    const { send } = testApi();
    const headers = { "Content-Encoding": "Identity" };
    expect((await send("PUT", "/v1/kv/k", { body: "x", headers })).status).toBe(200);
  });
});

describe("a value is returned raw unless the client prefers JSON", () => {
  const bytes = "application/octet-stream";
  const raw = [
    bytes,
    `${bytes}, */*`,
    `${bytes};q=0.5, application/json;q=0.4`,
    `a/b,${bytes};Q=1`,
  ];
  const asJson = [
    ...["", "*/*", "application/*", `${bytes};q=0`, `${bytes} ; q=0.0, */*`, `${bytes}2`],
    ...[`application/json, ${bytes};q=0.9`, `${bytes};q=0.5, */*;q=0.8`],
  ];
  for (const accept of [...raw, ...asJson]) {
    test(`Accept: ${accept}`, async () => {
      const { send } = testApi();
      await send("PUT", "/v1/kv/k", { body: "v", headers: text });
      const { headers } = await send("GET", "/v1/kv/k", { headers: { Accept: accept } });
      expect(headers.get("content-type")).toBe(raw.includes(accept) ? bytes : "application/json");
    });
  }
});

describe("a value's size", () => {
  const tooLarge = (actual: number) => ({
    type: "urn:balsa:problem:too_large",
    title: "Too large",
    status: 413,
    detail: `the value has ${actual} bytes; at most ${MIB} are allowed`,
    code: "too_large",
    retryable: false,
    outcome: "not_applied",
    limit: MIB,
    actual,
  });

  test("is measured on the bytes", async () => {
    const { send } = testApi();
    const put = (size: number) => send("PUT", "/v1/kv/k", { body: new Uint8Array(size) });
    expect((await put(MIB)).status).toBe(200);
    expect((await put(MIB + 1)).json()).toEqual(tooLarge(MIB + 1));
  });
});

describe("a body that cannot be stored verbatim", () => {
  const refused: readonly (readonly [what: string, body: string | number[], detail: string])[] = [
    ["nothing", "", "the body is not JSON: line 1, column 1: expected a value"],
    ["half an object", '{"a"', "the body is not JSON: line 1, column 5"],
    ["two values", "1 2", "the body is not JSON: line 1, column 3"],
    ["not UTF-8", [0x22, 0xff, 0x22], "the JSON is not well-formed UTF-8; send bytes as"],
    ["a byte order mark too many", "\ufeff\ufeff1", "but found U+FEFF"],
    ["a zero-width space", "[1,\u200b2]", "but found U+200B"],
    ["a Hangul filler", "[\u3164]", "but found U+3164"],
    ["an empty Braille cell", "\u2800", "but found U+2800"],
    ["infinity", "[1e400]", "most programs cannot read the number 1e400 exactly; send a string"],
    ["a long integer", "9007199254740993", "cannot read the number 9007199254740993 exactly"],
    ["half a pair", '{"\\ud800":1}', "a string in the JSON has an unpaired surrogate"],
    ["twins", '[{"a":1,"a":2}]', "an object in the JSON has two members of the same name"],
    ["513 deep", "[".repeat(513) + "]".repeat(513), "the JSON is nested 513 deep; at most 512"],
    ["deep", "[".repeat(1e6) + "]".repeat(1e6), "the JSON is nested 1000000 deep; at most 512"],
  ];
  for (const [what, given, detail] of refused) {
    test(`${what} is refused as JSON`, async () => {
      const { send, node } = testApi();
      const body = typeof given === "string" ? given : new Uint8Array(given);
      const response = await send("PUT", "/v1/kv/k", { body, headers: json });
      expect(response.json()).toEqual(invalidRequest(expect.stringContaining(detail)));
      const whole = new Uint8Array(
        await new Blob(['{"key":"k","value":', body, "}"]).arrayBuffer(),
      );
      expect((await send("POST", "/set", { body: whole })).status).toBe(400);
      expect(node.entries).toEqual([]);
    });
  }
  test("text that is not UTF-8 is refused as text", async () => {
    const { send } = testApi();
    const put = (headers: Record<string, string>) =>
      send("PUT", "/v1/kv/k", { body: new Uint8Array([0x61, 0xff]), headers });
    const detail = "the text is not well-formed UTF-8; send bytes as application/octet-stream";
    expect((await put(text)).json()).toEqual(invalidRequest(detail));
    expect((await put({ "Content-Type": "text/plain; charset=iso-8859-1" })).status).toBe(200);
  });
});
