import { expect, test } from "bun:test";
import type { Client } from "../../../src/client";
import { type LeaseScan, NO_LEASES, scanLeases } from "../../../src/ui/dashboard/live/lease-scan";

/** Lists two leases per page. */
const leasesOf = (...ids: readonly number[]): Pick<Client["leases"], "list"> => ({
  list: async ({ after = "0" } = {}) => {
    const found = ids.filter((id) => id > Number(after));
    const items = found
      .slice(0, 2)
      .map((id) => ({ lease: `${id}`, ttl_ms: 1, expires_in_ms: 1, key_count: 0, keys: [] }));
    return { items, next_after: found.length > 2 ? `${found[1]}` : null, revision: 1 };
  },
});
const idsOf = ({ items }: LeaseScan) => items.map(({ lease }) => Number(lease));

test("a refresh replaces only the range that it reads, and then starts over", async () => {
  let scan = await scanLeases(leasesOf(2, 9, 10, 30, 100), NO_LEASES, 10, 10);
  scan = await scanLeases(leasesOf(1, 9, 20), scan, 1, 10);
  expect(idsOf(scan)).toEqual([1, 9, 10, 30, 100]);
  scan = await scanLeases(leasesOf(20), scan, 1, 10);
  expect(idsOf(scan)).toEqual([1, 9, 20]);
  expect(idsOf(await scanLeases(leasesOf(20), scan, 1, 10))).toEqual([20]);
});

test("a pass stops at its limit, and can continue there", async () => {
  const leases = leasesOf(1, 2, 3, 4, 5);
  const first = await scanLeases(leases, NO_LEASES, 2, 2);
  const next = { after: "4", page: 2 };
  expect([idsOf(first), first.stoppedAt]).toEqual([[1, 2, 3, 4], next]);
  const second = await scanLeases(leases, { ...first, next }, 1, 4);
  expect([idsOf(second), second.stoppedAt]).toEqual([[1, 2, 3, 4, 5], null]);
});
