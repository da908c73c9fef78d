import { describe, expect, test } from "bun:test";
import { textToKey } from "../../../../src/model/key";
import { invalidRequest, testApi } from "../test-api";

const KEYS: Readonly<Record<string, string>> = {
  "a plain one": "name",
  "with a slash": "a/b",
  "of slashes": "//",
  "with a space": "a b",
  "with a plus": "a+b",
  "with a percent sign": "100%",
  "that looks escaped": "%2F",
  "an emoji": "🌲",
  "a combining accent": "e\u0301",
  "a NUL": "\0",
  "a question mark and a hash": "?a=1#b",
  "dots among others": "..a",
  __proto__: "__proto__",
  constructor: "constructor",
  "of 1,024 bytes": "é".repeat(512),
  "the replacement character": "\ufffd",
};

describe("a key", () => {
  for (const [name, key] of Object.entries(KEYS)) {
    test(`${name} is the same in a path, a body and a response`, async () => {
      const { send, node } = testApi();
      const path = `/v1/kv/${encodeURIComponent(key)}`;
      expect(await send("PUT", path, { body: "1", headers: json }).then(jsonOf)).toMatchObject({
        key,
      });
      expect([...node.items.keys()]).toEqual([textToKey(key)]);
      const body = JSON.stringify({ key, value: 2 });
      expect(await send("POST", "/set", { body }).then(jsonOf)).toMatchObject({ key, revision: 2 });
      for (const get of [path, path.replace("/v1/kv", "/get")]) {
        expect(await send("GET", get).then(jsonOf)).toMatchObject({ key, value: 2, version: 2 });
      }
      expect(await send("GET", "/v1/kv").then(jsonOf)).toMatchObject({ items: [{ key }] });
      expect(await send("DELETE", path).then(jsonOf)).toMatchObject({ key, deleted: true });
    });
  }

  const json = { "Content-Type": "application/json" };
  const jsonOf = (response: { json(): unknown }) => response.json();

  const TOO_LONG = `the key has 1048577 bytes; at most 1048576 are allowed`;
  const refusedPaths: readonly (readonly [segment: string, detail: string])[] = [
    ["", "the path's key is empty; a key has at least one byte"],
    ["%ff", "the path's key has an escape that is not UTF-8"],
    ["%zz", "the path's key has an escape that is not UTF-8"],
    ["%", "the path's key has an escape that is not UTF-8"],
    ["a%2", "the path's key has an escape that is not UTF-8"],
    ["%ed%a0%80", "the path's key has an escape that is not UTF-8"],
    ["%c0%af", "the path's key has an escape that is not UTF-8"],
    ["x".repeat(2 ** 20 + 1), TOO_LONG],
    [encodeURIComponent(`${"é".repeat(2 ** 19)}a`), TOO_LONG],
  ];
  for (const [segment, detail] of refusedPaths) {
    test(`${segment.slice(0, 12) || "that is empty"} is refused in every path`, async () => {
      const { send, node } = testApi();
      const read = invalidRequest(detail, null);
      expect(await send("GET", `/get/${segment}`).then(jsonOf)).toEqual(read);
      expect(await send("GET", `/v1/kv/${segment}`).then(jsonOf)).toEqual(read);
      const write = invalidRequest(detail);
      expect(await send("PUT", `/v1/kv/${segment}`, { body: "x" }).then(jsonOf)).toEqual(write);
      expect(await send("DELETE", `/v1/kv/${segment}`).then(jsonOf)).toEqual(write);
      expect(node.entries).toEqual([]);
      expect(node.reads).toEqual([]);
    });
  }

  const refusedBodies: readonly (readonly [key: string, detail: string])[] = [
    ['""', "the key is empty; a key has at least one byte"],
    [JSON.stringify("x".repeat(2 ** 20 + 1)), TOO_LONG],
    ['"\\ud83c"', "a string in the JSON has an unpaired surrogate"],
    ["5", "body key: expected string"],
    ["null", "body key: expected string"],
  ];
  for (const [key, detail] of refusedBodies) {
    test(`${key.slice(0, 12)} is refused in a body`, async () => {
      const { send, node } = testApi();
      const response = await send("POST", "/set", { body: `{"key":${key},"value":1}` });
      expect(response.json()).toEqual(invalidRequest(detail));
      expect(node.entries).toEqual([]);
    });
  }

  test("is not confused with a dot segment, which URL normalization removes", async () => {
    const { send, node } = testApi();
    await send("POST", "/set", { body: '{"key":"..","value":1}' });
    expect([...node.items.keys()]).toEqual([".."]);
    expect((await send("GET", "/v1/kv/%2e%2e")).json()).toMatchObject({ code: "not_found" });
    // The URL normalizes to the dashboard's path, whose response cannot be mistaken for a value.
    expect((await send("GET", "/get/%2e%2e")).headers.get("content-type")).toStartWith("text/html");
  });
});
