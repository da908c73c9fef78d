/** The slow cases of `values.test.ts`. */
import { describe, expect, test } from "bun:test";
import { testApi } from "../test-api";

const MIB = 1024 * 1024;
const json = { "Content-Type": "application/json" };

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

  test("is measured on the text's UTF-8", async () => {
    const { send, node } = testApi();
    const set = (value: string) =>
      send("POST", "/set", { body: JSON.stringify({ key: "k", value }) });
    expect((await set("é".repeat(MIB / 2))).status).toBe(200);
    expect((await set(`${"é".repeat(MIB / 2)}a`)).json()).toEqual(tooLarge(MIB + 1));
    // Escapes make the body six times as long as the text.
    const escaped = `{"key":"k","value":"${"\\u0041".repeat(MIB)}"}`;
    expect((await send("POST", "/set", { body: escaped })).status).toBe(200);
    expect(node.entries).toHaveLength(2);
  });

  test("is measured on the compact JSON", async () => {
    const { send } = testApi();
    const put = (body: string) => send("PUT", "/v1/kv/k", { body, headers: json });
    const numbers = `[${"1,  ".repeat(MIB / 2 - 1)}1]`;
    expect((await put(numbers)).json()).toEqual(tooLarge(MIB + 1));
    expect((await put(numbers.replace("1,  ", ""))).status).toBe(200);
  });
});
