/** The key service by itself: plain values in, plain results or typed errors out. */
import { describe, expect, test } from "bun:test";
import { RequestError, type RequestErrorCode } from "../../src/model/errors";
import { keyOfBytes, keyOfText } from "../../src/model/key";
import { type Key, revision, type Value } from "../../src/model/types";
import { KeyService, keyFromText, prefixFromText, type WriteOptions } from "../../src/service/keys";
import { testNode } from "../api/test-node";

function service(options = {}) {
  const node = testNode(options);
  const clock = { nowMs: 1_000 };
  return { clock, keys: new KeyService(node.handle, () => clock.nowMs), node };
}
const write = (options: Partial<WriteOptions> = {}): WriteOptions => ({
  condition: null,
  idempotencyKey: null,
  deadlineMs: 6_000,
  bodyBytes: 0,
  isAbandoned: () => false,
  ...options,
});
const pair = (key: Key, value: Value = { kind: "text", text: "v" }) => ({ key, value });
const key = keyOfText("k");

async function codeOf(failing: Promise<unknown>): Promise<RequestErrorCode | null> {
  const error = await failing.then(
    () => null,
    (thrown: unknown) => thrown,
  );
  return error instanceof RequestError ? error.code : null;
}

describe("the key service", () => {
  test("sets, gets, lists and deletes keys whose bytes are no text", async () => {
    const { keys } = service();
    const binary = keyOfBytes(new Uint8Array([0xff, 0]));
    const read = { consistency: "linearizable", timeoutMs: 1_000 } as const;
    const set = await keys.set(async () => pair(binary), write());
    expect(set).toMatchObject({ key: binary, revision: 1 });
    expect((await keys.get(binary, read)).item).toMatchObject({ key: binary, version: 1 });
    const page = await keys.list({ prefix: keyOfText(""), after: null, limit: 10, ...read });
    expect(page).toMatchObject({ items: [{ key: binary }], more: false });
    expect(await keys.delete(binary, write())).toMatchObject({ deleted: true, revision: 2 });
    expect(await keys.delete(binary, write())).toMatchObject({ deleted: false, revision: 2 });
  });

  test("refuses keys and values of a wrong size before they reach the node", async () => {
    const { keys, node } = service();
    for (const wrong of ["", "x".repeat(1_025)]) {
      const bad = keyOfText(wrong);
      expect(await codeOf(keys.set(async () => pair(bad), write()))).toBe("invalid_request");
      expect(await codeOf(keys.delete(bad, write()))).toBe("invalid_request");
    }
    const bytes = new Uint8Array(1024 * 1024 + 1);
    const large = keys.set(async () => pair(key, { kind: "bytes", bytes }), write());
    expect(await codeOf(large)).toBe("too_large");
    expect(node.entries).toEqual([]);
  });

  test("proposes with the time that is left, and nothing after the deadline", async () => {
    const { clock, keys, node } = service();
    const slowly = (ms: number) => async () => {
      clock.nowMs += ms;
      return pair(key);
    };
    await keys.set(slowly(4_000), write());
    expect(node.seen("txn").map(({ timeoutMs }) => timeoutMs)).toEqual([1_000]);
    expect(await codeOf(keys.set(slowly(1_000), write()))).toBe("timeout");
    expect(node.entries).toHaveLength(1);
  });

  test("gives up a write whose client has gone while it waited for room", async () => {
    const { keys, node } = service({ limits: { proposalsMax: 1 } });
    node.startSlowWrite(100);
    const abandoned = write({ isAbandoned: () => true });
    expect(await codeOf(keys.delete(key, abandoned))).toBe("invalid_request");
    expect(node.requests).toEqual([]);
  });

  test("tells a condition that does not hold, with the present revision", async () => {
    const { keys } = service();
    await keys.set(async () => pair(key), write());
    const condition = { kind: "revisionIs", revision: revision(7) } as const;
    const failing = keys.delete(key, write({ condition }));
    expect(await codeOf(failing)).toBe("precondition_failed");
    await expect(failing).rejects.toMatchObject({ facts: { currentRevision: 1 } });
  });
});

test("a text stands for the bytes of its UTF-8, at most 1,024", () => {
  expect(keyFromText("é")).toBe(keyOfBytes(new Uint8Array([0xc3, 0xa9])));
  expect(keyFromText("é".repeat(512))).toHaveLength(1_024);
  expect(() => keyFromText("é".repeat(513))).toThrow("the key has 1026 bytes; at most 1024");
  expect(() => keyFromText("")).toThrow("the key is empty");
  expect(prefixFromText("")).toHaveLength(0);
  expect(() => prefixFromText("x".repeat(1_025))).toThrow("the prefix has 1025 bytes");
});
