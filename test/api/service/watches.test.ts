import { expect, test } from "bun:test";
import { codeOf, testService } from "./test-service";

const a = { key: "a", end: null };

test("a watch starts by the next revision, and has 1 to 128 valid spans", async () => {
  const { call, node } = testService();
  const watch = (request) =>
    codeOf(call({ kind: "watch", spans: [a], from: null, sink: () => true, ...request }));
  await node.put([["a", "1"]]);
  expect([await watch({}), await watch({ from: 2 })]).toEqual(["ok", "ok"]);
  expect(await watch({ from: 3 })).toBe("invalid_request");
  const long = { key: "x".repeat(2 ** 20 + 1), end: "y" };
  for (const spans of [[], Array(129).fill(a), [{ key: "", end: null }], [long]]) {
    expect(await watch({ spans })).toBe("invalid_request");
  }
  expect(node.watchCount).toBe(2);
  expect(await watch({ from: 3, allowsFuture: true })).toBe("ok");
});
