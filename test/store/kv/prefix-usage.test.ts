/** The breakdown of the memory by prefix, compared with a direct computation. */
import { expect, test } from "bun:test";
import { runSlice, runToEnd } from "../../../src/base/sliced";
import { textOfKey } from "../../../src/model/key";
import { USAGE_DEPTH_MAX, USAGE_PREFIX_BYTES_MAX } from "../../../src/model/limits";
import { ALL_KEYS } from "../../../src/model/rights";
import { spanOfPrefix } from "../../../src/model/txn";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { measureUsage } from "../../../src/store/kv/state-usage";
import { AppliedLog } from "./applied-log";

function store(keys: Readonly<Record<string, number>> = {}) {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  const command = (one) => log.command({ idempotencyKey: null, ...one });
  command({ op: "raiseLevel", level: 5 });
  for (const [key, bytes] of Object.entries(keys)) log.set(key, "v".repeat(bytes));
  const start = (query = {}, view = kv.openRead()) =>
    measureUsage(view, { prefix: "", limit: 100, ranges: [ALL_KEYS], ...query });
  const measure = (query = {}) => runToEnd(start(query));
  const names = (query = {}) => measure(query).prefixes.map(({ prefix }) => textOfKey(prefix));
  const compact = (revision = kv.revision) => command({ op: "compact", revision });
  return { compact, kv, log, measure, names, start };
}

test("ranks prefixes by size, and omits one whose keys all have a longer prefix", () => {
  const { names } = store({
    "/registry/pods/a": 4000,
    "/registry/pods/b": 4000,
    "/registry/events/a": 2000,
    "cache:user:1": 3000,
    flat: 5000,
  });
  const all = ["/registry/", "/registry/pods/", "flat", "cache:user:", "/registry/events/"];
  expect(names()).toEqual(all);
  expect(names({ limit: 2 })).toEqual(all.slice(0, 2));
  expect(names({ prefix: "/registry/pods/" })).toEqual(["/registry/pods/a", "/registry/pods/b"]);
  expect(names({ prefix: "missing" })).toEqual([]);
});

test("measures only the given ranges", () => {
  const { measure, names } = store({ "a/x/1": 10, "a/y/1": 20, "a/z/1": 30, "b/1": 40 });
  const ranges = [spanOfPrefix("a/x/"), spanOfPrefix("a/z/")];
  expect(names({ ranges })).toEqual(["a/", "a/z/", "a/x/"]);
  expect(measure({ ranges }).prefixes[0].keys).toBe(2);
  expect(names({ ranges, prefix: "a/y" })).toEqual([]);
  expect(names({ ranges: [] })).toEqual([]);
});

test("limits the depth and the length of a prefix, without splitting a character", () => {
  const { names } = store({ ["/".repeat(50_000)]: 1, ["€".repeat(10_000)]: 1 });
  const length = Math.floor(USAGE_PREFIX_BYTES_MAX / 3);
  expect(names()).toEqual(["/".repeat(USAGE_DEPTH_MAX), "€".repeat(length)]);
});

test("attributes the history of deleted keys to their prefix", () => {
  const { compact, log, measure, names } = store({ "gone/1": 9000, "kept/1": 10 });
  log.delete("gone/1");
  expect(measure().prefixes[0]).toMatchObject({ prefix: "gone/", keys: 0, keyBytes: 0 });
  expect(measure().prefixes[0].historyBytes).toBeGreaterThan(9000);
  log.set("other", "");
  compact();
  expect(names()).toEqual(["kept/", "other"]);
});

test.each([1, 2, 3, 4, 5])("agrees with the quota, and ignores later entries (seed %i)", (seed) => {
  const random = new Seeded(`${seed}`);
  const { compact, kv, log, measure, start } = store();
  const write = () => {
    const parts = Array.from({ length: random.whole(1, 4) }, () => "ab/:"[random.whole(0, 3)]);
    const key = random.whole(0, 3) === 0 ? "a/hot" : parts.join("");
    if (random.whole(0, 3) === 0) log.delete(key);
    else log.set(key, "v".repeat(random.whole(0, 300)));
  };
  for (let count = 0; count < 600; count++) write();
  compact(random.whole(1, kv.revision));

  const { prefixes, selected, total } = measure();
  expect(selected).toEqual({
    keys: kv.size,
    keyBytes: kv.memoryUsage.dataBytes,
    historyBytes: kv.historyBytes,
  });
  expect(total).toMatchObject(selected);
  for (const row of prefixes.filter(({ isKey }) => !isKey)) {
    expect(row).toMatchObject(measure({ prefix: row.prefix }).selected);
  }
  expect(measure({ limit: 5 }).prefixes).toEqual(prefixes.slice(0, 5));

  const view = kv.openRead();
  const work = start({}, view);
  let step = work.next();
  view.pin();
  for (; !step.done; step = work.next()) {
    write();
    if (random.whole(0, 9) === 0) compact();
  }
  view.release();
  expect(step.value.total).toEqual(total);
  expect(step.value.selected).toMatchObject({ keys: selected.keys, keyBytes: selected.keyBytes });
  // Only the versions that the oldest retained revision has replaced are not pinned.
  expect(selected.historyBytes - step.value.selected.historyBytes).toBeWithin(0, 400);
});

test.each([
  ["many keys", (at: number) => `k/${at}`],
  ["many versions of one key", () => "k"],
])("pauses within %s", (_, keyOf) => {
  const { log, start } = store();
  for (let at = 0; at < 4000; at++) log.set(keyOf(at), "");
  const work = start();
  let slices = 1;
  while (!runSlice(work, 100).done) slices++;
  expect(slices).toBeGreaterThanOrEqual(10);
});
