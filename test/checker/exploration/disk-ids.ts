/**
 * Founders can outdate each other's pledges forever, and draw a disk ID each time. IDs are only
 * compared for equality, so the search renumbers those that a state still mentions as `a#0`, `a#1`
 * and so on, oldest first. That makes the number of states finite without a bound on renewals.
 */
import { assert } from "../../../src/base/assert";

export const NAMES = ["a", "b", "c"];

/** The number of an ID that has just been drawn. The machine appends eight digits to it. */
const FRESH = 9;
const DISK_ID = /([abc])#(\d)(?:\d{8})?/g;

export const diskSeedOf = (name: string): string => `${name}#${FRESH}`;

const bitOf = (name: string, number: number): number =>
  1 << (NAMES.indexOf(name) * (FRESH + 1) + number);

/** Returns the set of IDs in a text, as a bit mask. */
export const findDiskIds = (text: string): number =>
  [...text.matchAll(DISK_ID)].reduce((ids, [, name, digit]) => ids | bitOf(name, Number(digit)), 0);

/** Closes the gaps between the IDs that are in use. */
export const renumberDiskIds = (text: string, inUse: number): string =>
  text.replace(DISK_ID, (_, name: string, digit: string) => {
    let rank = 0;
    for (let older = 0; older < Number(digit); older++) if (inUse & bitOf(name, older)) rank++;
    assert(rank < FRESH, "a state mentions few disk IDs of each node");
    return `${name}#${rank}`;
  });
