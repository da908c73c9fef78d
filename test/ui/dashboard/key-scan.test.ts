import { expect, test } from "bun:test";
import type { Client } from "../../../src/client";
import type { PageOptions } from "../../../src/client/arguments/options";
import { continueScan, type KeyScan, startScan } from "../../../src/ui/dashboard/live/key-scan";

function storeOf(keys: readonly string[]): Pick<Client, "page"> {
  const sorted = keys.toSorted();
  const page = async ({ cursor = "", limit = 0, prefix = "", start = "" }: PageOptions) => {
    expect(prefix.length + start.length).toBeLessThanOrEqual(1_000);
    const found = sorted.filter((key) => key.startsWith(prefix) && key >= start && key > cursor);
    const items = found
      .slice(0, limit)
      .map((key) => ({ key, create_revision: 1, mod_revision: 1, version: 1 }));
    return { items, next_cursor: found.length > limit ? found[limit - 1] : null };
  };
  return { page: page as Client["page"] };
}

const many = (count: number, keyOf: (at: number) => string) =>
  Array.from({ length: count }, (_, at) => keyOf(at));
const keysOf = ({ items }: KeyScan) => items.map(({ key }) => key);

test("listing a folder reads one page of each large subfolder", async () => {
  const store = storeOf([...many(4_000, (at) => `top/${at % 2}/${at}`), "top/10", "topic"]);
  const scan = await continueScan(store, startScan(["top/"]), "top/");
  expect(scan).toMatchObject({ requestCount: 3, remaining: [], isLarge: true });
  expect(keysOf(scan).at(-1)).toBe("top/10");
});

test.each(["app/data/", "app/cart:"])("the first step finds a key after %s", async (prefix) => {
  const store = storeOf([...many(20_000, (at) => prefix + at), "app/lock/1f"]);
  const scan = await continueScan(store, startScan([""]));
  expect(keysOf(scan)).toContain("app/lock/1f");
  expect(JSON.stringify(scan.items).length).toBeLessThan(1_100_000);
  expect(scan.remaining).not.toEqual([]);
});

test("a step sends at most 40 requests", async () => {
  const scan = await continueScan(storeOf([]), startScan(many(50, (at) => `${at}/`)));
  expect([scan.requestCount, scan.remaining.length]).toEqual([40, 10]);
});

test("the steps together read every key once", async () => {
  const shapes = [
    "#",
    "/#",
    "a/#/",
    "a//#",
    "a0#",
    "b:#:c",
    "b;#",
    "é/#/x",
    `l/${"x".repeat(1_100)}/#`,
  ];
  const keys = shapes.flatMap((shape) => many(1_100, (at) => shape.replace("#", `${at}`)));
  const store = storeOf(keys);
  let scan = startScan([""]);
  while (scan.remaining.length > 0) scan = await continueScan(store, scan);
  expect(keysOf(scan)).toEqual(keys.toSorted());
});

test("a step stops when its result is no longer needed", async () => {
  let checks = 0;
  const scan = await continueScan(storeOf([]), startScan(["a", "b"]), "", () => ++checks === 1);
  expect(scan.remaining).toEqual([{ prefix: "b" }]);
});
