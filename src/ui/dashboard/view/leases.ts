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
  for (const { lease } of instances) statuses.delete(lease);
  const wanted = text.toLowerCase();
  const matches = ({ lease, name, status }: LeaseRow) => {
    const names = name ? [name.parent + name.title] : (status?.keys ?? []).map(({ key }) => key);
    return [lease, status?.owner, ...names].some((field) => field?.toLowerCase().includes(wanted));
  };
  const group = (all: readonly LeaseRow[], titleOf: (row: LeaseRow) => string): LeaseGroup[] =>
    [...Map.groupBy(all.filter(matches), titleOf)]
      .map(([title, rows]) => ({ title, rows }))
      .toSorted((one, other) => (one.title < other.title ? -1 : 1));
  const rest = [...statuses].map(([lease, status]) => ({ lease, status }));
  return {
    folders: group(instances, ({ name }) => name?.parent || "(no folder)"),
    others: group(rest, ({ status }) => (status?.key_count ? "(other leases)" : "(no keys)")),
  };
}
