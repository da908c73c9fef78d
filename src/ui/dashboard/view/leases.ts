/** Sorts leased keys into locks and folders. The key of a lock ends with its lease, in hex. */
import type { LeaseStatus, ListedKey } from "../../../client/index";
import { distinctTextKeys, type RowBase } from "./key-tree";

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

/** Groups the matches of `text`: keys other than locks by folder, and the remaining leases. */
export function groupLeases(
  keys: readonly LeasedKey[],
  leases: readonly LeaseStatus[],
  text: string,
) {
  const statuses = new Map(leases.map((status) => [status.lease, status]));
  const instances = keys
    .filter((item) => locksAmong([item]).length === 0)
    .map(({ key, lease = "" }) => {
      const parent = key.slice(0, key.slice(0, -1).lastIndexOf("/") + 1);
      const name = { parent, title: key.slice(parent.length), depth: 1 };
      return { name, lease, status: statuses.get(lease) };
    });
  const wanted = text.toLowerCase();
  const matches = ({ lease, status }: LeaseRow, names: readonly string[]) =>
    [lease, status?.owner, ...names].some((field) => field?.toLowerCase().includes(wanted));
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
      status?.key_count ? "(other leases)" : "(no keys)",
    ),
  };
}

const groupRows = (all: readonly LeaseRow[], titleOf: (row: LeaseRow) => string): LeaseGroup[] =>
  [...Map.groupBy(all, titleOf)]
    .map(([title, rows]) => ({ title, rows }))
    .toSorted((one, other) => (one.title < other.title ? -1 : 1));
