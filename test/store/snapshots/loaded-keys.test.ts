import { expect, test } from "bun:test";
import { NO_KEY } from "../../../src/store/kv/key-index";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { LoadedKeys } from "../../../src/store/snapshots/loaded-keys";
import { AppliedLog } from "../kv/applied-log";

const KEYS = Array.from({ length: 500 }, (_, at) => `key ${at}`);
/** The key within a longer buffer. */
const bytesOf = (key: string) => [Buffer.from(`<${key}>`), 1, 1 + key.length] as const;

test.each([0, 20, KEYS.length])("a table for %d keys finds exactly the stored ones", (size) => {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  for (const key of KEYS) log.set(key, "value");
  const { versions } = kv.openRead().state;
  const keys = new LoadedKeys(versions, size);
  for (const key of KEYS.slice(1)) keys.add(...bytesOf(key), versions.idOf(key));
  for (const key of KEYS) {
    expect(keys.idOf(...bytesOf(key))).toBe(versions.idOf(key));
    expect(keys.idOf(...bytesOf(key.replace("k", "K")))).toBe(NO_KEY);
    expect(keys.idOf(...bytesOf(`${key}.`))).toBe(NO_KEY);
  }
});
