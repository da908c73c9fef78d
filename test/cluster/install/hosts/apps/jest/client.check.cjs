const { expect, test } = require("@jest/globals");
const { createClient } = require("@balsa/client");

const prefix = typeof globalThis.document === "undefined" ? "node/" : "jsdom/";
const client = createClient().namespace(prefix);

test("reads back a change that another client made", async () => {
  await client.set("color", { name: "blue" });
  expect((await client.get("color")).value).toEqual({ name: "blue" });
  await createClient().set(`${prefix}color`, new Uint8Array([1, 2]));
  expect([...(await client.get("color")).value]).toEqual([1, 2]);
});

test("completes 50 concurrent calls", async () => {
  const counts = await Promise.all(Array.from({ length: 50 }, () => client.increment("count")));
  expect(counts).toEqual(counts.map((_, index) => index + 1));
});
