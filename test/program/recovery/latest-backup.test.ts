/** The choice between the series of one cluster. */
import { expect, test } from "bun:test";
import { findAllBackups, findExpired, nextBackup } from "../../../src/actors/backups/backup-names";
import { chooseLatest, describeEarlierSeries } from "../../../src/program/recovery/latest-backup";
import { RESTORE_STEP } from "../../../src/store/directory/restore";

/** Stores a backup at each pair of revision and log index, and returns the retained ones. */
function store(keep: number, ...positions: [number, number][]) {
  let names: string[] = [];
  for (const [at, [revision, lastIndex]] of positions.entries()) {
    const [newest = null] = findAllBackups(names);
    const stored = nextBackup("balsa-c-", newest, { revision, lastIndex }, at * 1000, "w");
    const expired = findExpired([...names, stored.name], stored, keep);
    names = [...names, stored.name].filter((name) => !expired.includes(name));
  }
  return findAllBackups(names).map((one) => ({ ...one, path: `r${one.revision}` }));
}

test("names both histories of a cluster that was rolled back and has caught up", () => {
  expect(() => chooseLatest("here", store(9, [3, 5], [1, 4], [5, 8]), [])).toThrow(
    "the newest is r5, but its cluster has lost writes that are in r3",
  );
});

test("warns of the earlier series once all retained backups have overtaken it", () => {
  const backups = store(1, [3, 5], [1, 4], [5, 8]);
  expect(describeEarlierSeries(chooseLatest("here", backups, []), backups)).toMatch(
    /^r5 .* may lack writes of r3$/,
  );
});

test("retention keeps the backups from before a recovery that kept the ID", () => {
  const backups = store(1, [7, 9], [RESTORE_STEP + 1, 12], [RESTORE_STEP + 2, 13]);
  expect(backups.map(({ revision }) => revision)).toEqual([RESTORE_STEP + 2, 7]);
});

test("many writes between two backups do not pass for a recovery", () => {
  expect(store(1, [7, 9], [2 * RESTORE_STEP, 2 * RESTORE_STEP + 9])).toHaveLength(1);
});
