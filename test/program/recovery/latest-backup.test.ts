/** The choice between the backups of one cluster. */
import { expect, test } from "bun:test";
import {
  findAllBackups,
  findExpired,
  findPredecessor,
  nextBackup,
} from "../../../src/actors/backups/backup-names";
import { chooseLatest, describeEarlierSeries } from "../../../src/program/recovery/latest-backup";
import { RESTORE_STEP } from "../../../src/store/directory/restore";

/** Stores a backup at each pair of revision and log index, and returns the retained ones. */
function store(keep: number, ...positions: [number, number][]) {
  let names: string[] = [];
  for (const [at, [revision, lastIndex]] of positions.entries()) {
    const [newest = null] = findAllBackups(names);
    const stored = nextBackup("balsa-c-", newest, { revision, lastIndex }, at * 1000, "w");
    const expired = findExpired([...names, stored.name], stored, { keep, keepDays: 0 });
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

/** A backup of the first series, whose path is its revision. */
function local(writer: string, sequence: number, second: number, [revision, index]: number[]) {
  const name = `balsa-c-01-00000${sequence}-20260301T00000${second}Z-r${revision}-i${index}`;
  return `${name}-w${writer}.backup`;
}
const choose = (...names: string[]) => {
  const backups = findAllBackups(names).map((one) => ({ ...one, path: `r${one.revision}` }));
  return chooseLatest("here", backups, []).path;
};

test("directories that number their own backups have one history", () => {
  const names = [local("a", 4, 1, [4, 6]), local("a", 5, 2, [5, 7]), local("b", 1, 3, [6, 9])];
  expect(choose(...names)).toBe("r6");
  expect(choose(...names, local("a", 6, 4, [7, 11]))).toBe("r7");
  const next = nextBackup("balsa-c-", findPredecessor(names), { revision: 7, lastIndex: 11 }, 0);
  expect([next.series, next.sequence]).toEqual([1, 6]);
  const partial = `${local("a", 9, 2, [5, 8])}.x.partial`;
  expect(findExpired([...names, partial, next.name], next, { keep: 2, keepDays: 0 })).toEqual([
    names[1],
    names[0],
    partial,
  ]);
});

test("a wrong clock alone does not put the latest backup in doubt", () => {
  expect(choose(local("a", 1, 9, [5, 7]), local("b", 2, 1, [6, 9]))).toBe("r6");
});

test.each([
  ["a higher log index", local("a", 1, 1, [5, 20])],
  ["a later sequence number and time", local("a", 3, 9, [5, 7])],
])("a lower revision with %s is from another history", (_, other) => {
  expect(() => choose(other, local("b", 2, 5, [6, 9]))).toThrow("r5 may have other writes");
});
