/** Reads lists that span several pages, up to a limit. */
import type { HistoryPage, KeyChange, KeyPage, Lease, LeasePage } from "../answers";
import type { KeyItem } from "../view/key-tree";
import type { ClusterFeed } from "./cluster-feed";
import type { Result } from "./requests";

/** How many keys, and how many leases, the page holds. */
export const LISTED_MAX = 10_000;
const CHANGES_PER_REQUEST = 20;

export interface Listing<Item> {
  readonly items: readonly Item[];
  /** There are more items than these. */
  readonly isCut: boolean;
}

/** The keys under `prefixes`, without their values. */
export async function listKeys(
  cluster: ClusterFeed,
  prefixes: readonly string[],
): Promise<Result<Listing<KeyItem>>> {
  const items: KeyItem[] = [];
  for (const prefix of prefixes) {
    const listed = await listPages<KeyPage>(cluster, {
      path: `/v1/kv?keys_only=true&prefix=${encodeURIComponent(prefix)}`,
      next: ({ next_cursor: cursor }) => (cursor === null ? null : `&cursor=${cursor}`),
      itemsMax: LISTED_MAX - items.length,
    });
    if (listed.kind !== "ok") return listed;
    items.push(...listed.body.items);
    if (listed.body.isCut) return { kind: "ok", body: { items, isCut: true } };
  }
  return { kind: "ok", body: { items, isCut: false } };
}

export const listLeases = (cluster: ClusterFeed): Promise<Result<Listing<Lease>>> =>
  listPages<LeasePage>(cluster, {
    path: "/v1/leases",
    next: ({ next_after: after }) => (after === null ? null : `?after=${after}`),
    itemsMax: LISTED_MAX,
  });

/** The latest changes of a key, the newest first. */
export const listChanges = (
  cluster: ClusterFeed,
  key: string,
  itemsMax: number,
): Promise<Result<Listing<KeyChange>>> =>
  listPages<HistoryPage>(cluster, {
    path: `/v1/history?key=${encodeURIComponent(key)}&limit=${CHANGES_PER_REQUEST}`,
    next: ({ next_before: before }) => (before === null ? null : `&before=${before}`),
    itemsMax,
  });

interface Paging<Page> {
  readonly path: string;
  /** What to append to `path` for the page after this one; null after the last page. */
  readonly next: (page: Page) => string | null;
  readonly itemsMax: number;
}

async function listPages<Page extends { readonly items: readonly unknown[] }>(
  cluster: ClusterFeed,
  { itemsMax, next, path }: Paging<Page>,
): Promise<Result<Listing<Page["items"][number]>>> {
  const items: Page["items"][number][] = [];
  let query: string | null = "";
  do {
    const answer: Result<Page> = await cluster.ask<Page>(path + query);
    if (answer.kind !== "ok") return answer;
    items.push(...answer.body.items);
    query = next(answer.body);
  } while (query !== null && items.length < itemsMax);
  const isCut = query !== null || items.length > itemsMax;
  return { kind: "ok", body: { items: items.slice(0, itemsMax), isCut } };
}
