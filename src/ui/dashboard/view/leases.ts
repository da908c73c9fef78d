/** Sorts leased keys into locks and folders. The key of a lock ends with its lease, in hex. */

import { formatName } from "../../../base/control-characters";
import { matcherOf, searchedNames } from "../../../base/search";
import { truncate } from "../../../base/wording";
import type { LeaseStatus, ListedKey, LockQueue } from "../../../client/index";
import { escapeKey, formatNameList, keyTitle } from "./formats";
import { distinctTextKeys, type RowBase } from "./key-tree";
import { formatPreview } from "./values";

const NAME_LENGTH = 60;

export type LeasedKey = Pick<ListedKey, "key" | "key_encoding" | "lease">;

/** Returns the distinct names of the locks that have a holder or a waiter. */
export function locksAmong(keys: readonly LeasedKey[]): readonly string[] {
  const names = keys.flatMap(({ key, key_encoding: encoding, lease }) => {
    if (lease === undefined || encoding !== undefined) return [];
    const end = `/${BigInt(lease).toString(16)}`;
    return key.length > end.length && key.endsWith(end) ? key.slice(0, -end.length) : [];
  });
  return [...new Set(names)].toSorted();
}

const LOCKS_PER_PAGE = 20;

interface LockSearch {
  readonly text: string;
  /** The last name of the previous page. */
  readonly after?: string | undefined;
  /** Whether `names` may lack locks. Those can still be read by their exact names. */
  readonly isTruncated: boolean;
}

/** Returns a page of the names that match, the cursor of the next, and the number of matches. */
export function findLocks(names: readonly string[], { after = "", isTruncated, text }: LockSearch) {
  const matches = names.filter(matcherOf(text));
  const candidates = new Set([...matches, ...(isTruncated ? searchedNames(text) : [])]);
  const rest = [...candidates].filter((name) => name > after).sort();
  const page = rest.slice(0, LOCKS_PER_PAGE);
  const next = rest.length > page.length ? (page.at(-1) ?? null) : null;
  return { page, next, count: matches.length };
}

export const hasUnlistedKeys = ({ key_count, keys }: LeaseStatus) => keys.length < key_count;

/** Returns the text keys of `leases`, and those of `scanned` that the leases cannot list. */
export function collectLeasedKeys(
  leases: readonly LeaseStatus[] | undefined,
  scanned: readonly LeasedKey[],
): readonly LeasedKey[] {
  const partial = new Set(leases?.filter(hasUnlistedKeys).map(({ lease }) => lease));
  return distinctTextKeys([
    ...scanned.filter(({ lease }) => lease && (leases === undefined || partial.has(lease))),
    ...(leases ?? []).flatMap(({ keys, lease }) => keys.map((key) => ({ ...key, lease }))),
  ]).toSorted((one, other) => (one.key < other.key ? -1 : 1));
}

export interface LeaseRow {
  /** The key, unless the row shows a whole lease. */
  readonly name?: RowBase;
  readonly lease: string;
  readonly status: LeaseStatus | undefined;
}

export interface LeaseGroup {
  readonly title: string;
  readonly rows: readonly LeaseRow[];
}

/**
 * Groups the matches of `text`: keys other than locks by folder, and the remaining leases. A node
 * lists and counts only readable keys, so a lease is known to be empty only with `readsAll`.
 */
export function groupLeases(
  keys: readonly LeasedKey[],
  leases: readonly LeaseStatus[],
  text: string,
  readsAll: boolean,
) {
  const statuses = new Map(leases.map((status) => [status.lease, status]));
  const instances = keys
    .filter((item) => locksAmong([item]).length === 0)
    .map(({ key, lease = "" }) => {
      const parent = key.slice(0, key.slice(0, -1).lastIndexOf("/") + 1);
      const name = { parent, title: key.slice(parent.length), depth: 1 };
      return { name, lease, status: statuses.get(lease) };
    });
  const isMatch = matcherOf(text);
  const matches = ({ lease, status }: LeaseRow, names: readonly string[]) =>
    [lease, status?.owner, ...names].some((field) => field !== undefined && isMatch(field));
  const keyRows = instances.filter((row) => matches(row, [row.name.parent + row.name.title]));

  // A lease that no key row shows can still match by another key, such as that of a lock.
  const shownLeases = new Set(keyRows.map(({ lease }) => lease));
  const keysByLease = Map.groupBy(keys, ({ lease }) => lease);
  const keyNamesOf = (status: LeaseStatus) =>
    [...status.keys, ...(keysByLease.get(status.lease) ?? [])].map(({ key }) => key);
  const leaseRows = leases
    .filter(({ lease }) => !shownLeases.has(lease))
    .map((status) => ({ lease: status.lease, status }))
    .filter((row) => matches(row, keyNamesOf(row.status)));
  return {
    folders: groupRows(keyRows, ({ name }) => name?.parent || "(no folder)"),
    others: groupRows(leaseRows, ({ status }) =>
      status?.key_count ? "(other leases)" : readsAll ? "(no keys)" : "(no readable keys)",
    ),
  };
}

const groupRows = (all: readonly LeaseRow[], titleOf: (row: LeaseRow) => string): LeaseGroup[] =>
  [...Map.groupBy(all, titleOf)]
    .map(([title, rows]) => ({ title, rows }))
    .toSorted((one, other) => (one.title < other.title ? -1 : 1));

/** What the dialog shows before it revokes a lease. */
export interface Revocation {
  readonly status: LeaseStatus;
  /** The lock whose holder was chosen. */
  readonly lock: LockQueue | null;
}

export function describeRevocation({ lock, status }: Revocation, readsAll: boolean): string {
  const { key_count: total, keys, lease, owner } = status;
  const names = keys.map((key) => truncate(keyTitle(key), NAME_LENGTH));
  const empty = readsAll ? "The lease has no keys." : "The lease has no keys that you may read.";
  return [
    owner !== undefined && `It belongs to the account ${formatName(owner)}.`,
    lock !== null && describeHolder(lock, lease),
    total === 0
      ? `${empty} Its holder can no longer renew it.`
      : `This deletes its keys (${formatNameList(names, total)}) and releases its locks.`,
    !readsAll && "The node refuses if the lease also has keys that you may not change.",
  ]
    .filter(Boolean)
    .join(" ");
}

function describeHolder({ holder, name }: LockQueue, lease: string): string {
  const lock = `the lock ${truncate(escapeKey(name), NAME_LENGTH)}`;
  if (holder?.lease !== lease) return `It no longer holds ${lock}.`;
  const value = holder.value === "" ? "" : ` as ${formatPreview(holder, NAME_LENGTH)}`;
  return `It holds ${lock}${value}.`;
}

/** Renewals and other clients' places in the lock's queue make no difference. */
export function isSameRevocation(one: Revocation, other: Revocation): boolean {
  const summarize = ({ lock, status: { key_count, keys, lease, owner } }: Revocation) =>
    JSON.stringify([owner, key_count, keys, lock?.holder?.lease === lease && lock.holder.token]);
  return summarize(one) === summarize(other);
}
