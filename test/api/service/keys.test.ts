/** Reads and writes of keys through `service.call`, without a front end. */
import { expect, test } from "bun:test";
import { keyFromText, prefixFromText } from "../../../src/api/service/validation";
import { bytesToKey } from "../../../src/model/key";
import { deleteTxn, ifRevision, setTxn } from "../../../src/model/single-key";
import { bunClock } from "../../../src/platform/clock";
import { codeOf, command, range, testService, text } from "./test-service";

const set = (key, value = text("v")) => command("txn", setTxn(key, value));
const remove = (key, when) => command("txn", deleteTxn(key, when));

test("sets, gets, lists and deletes binary keys", async () => {
  const { call } = testService();
  const key = bytesToKey(new Uint8Array([0xff, 0]));
  expect(await call(set(key))).toMatchObject({ succeeded: true, revision: 1 });
  expect((await call(range(key))).items).toMatchObject([{ key, version: 1 }]);
  expect(await call(range("", ""))).toMatchObject({ items: [{ key }], more: false });
  expect(await call(remove(key))).toMatchObject({ changes: 1, revision: 2 });
  expect(await call(remove(key))).toMatchObject({ changes: 0, revision: 2 });
});

test("refuses keys and values of a wrong size before they reach the node", async () => {
  const { call, node } = testService();
  for (const key of ["", "x".repeat(2 ** 20 + 1)]) {
    expect(await codeOf(call(set(key)))).toBe("invalid_request");
    expect(await codeOf(call(remove(key)))).toBe("invalid_request");
  }
  const bytes = new Uint8Array(1024 * 1024 + 1);
  expect(await codeOf(call(set("k", { kind: "bytes", bytes })))).toBe("too_large");
  expect(node.requests).toEqual([]);
});

test("proposes with the time that is left, and nothing after the deadline", async () => {
  let nowMs = 0;
  const { call, node } = testService({ clock: { ...bunClock, nowMs: () => nowMs } });
  const slowly = (ms) => ({
    kind: "txn",
    async read() {
      nowMs += ms;
      return set("k");
    },
  });
  await call(slowly(400));
  expect(node.seen("txn").map(({ timeoutMs }) => timeoutMs)).toEqual([600]);
  expect(await codeOf(call(slowly(1_000)))).toBe("timeout");
  expect(node.entries).toHaveLength(1);
});

test("drops a write whose client disconnected while it waited for admission", async () => {
  const { call, node } = testService({ limits: { proposalsMax: 1 } });
  node.startSlowWrite(100);
  const connection = { signal: AbortSignal.abort() };
  expect(await codeOf(call(remove("k"), { connection }))).toBe("invalid_request");
  expect(node.requests).toEqual([]);
});

test("reports a failed condition with the key's revision", async () => {
  const { call } = testService();
  await call(set("k"));
  expect(await call(remove("k", ifRevision(7)))).toMatchObject({
    succeeded: false,
    modRevision: 1,
  });
});

test("a text key is encoded as UTF-8 and limited to 1 MiB", () => {
  expect(keyFromText("é")).toBe(bytesToKey(new Uint8Array([0xc3, 0xa9])));
  expect(keyFromText("é".repeat(2 ** 19))).toHaveLength(2 ** 20);
  expect(() => keyFromText("é".repeat(2 ** 19 + 1))).toThrow("has 1048578 bytes; at most 1048576");
  expect(() => keyFromText("")).toThrow("the key is empty");
  expect(prefixFromText("")).toHaveLength(0);
  expect(() => prefixFromText("x".repeat(2 ** 20 + 1))).toThrow("the prefix has 1048577 bytes");
});
