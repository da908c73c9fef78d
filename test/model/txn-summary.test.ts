/** A summary belongs to one transaction. */
import { expect, test } from "bun:test";
import { textToKey } from "../../src/model/key";
import { setTxn } from "../../src/model/single-key";
import { summarize } from "../../src/model/txn-summary";

const set = (key: string) => setTxn(textToKey(key), { kind: "text", text: "value" });

test("a transaction keeps its summary, and a changed copy gets its own", () => {
  const txn = set("a");
  const summary = summarize(txn);
  expect(summarize({ ...txn, success: set("b").success }).writes).toMatchObject([{ key: "b" }]);
  expect(summarize(txn)).toBe(summary);
});
