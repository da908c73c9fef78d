/** Reads lists that span several pages, up to a limit. */
import type { Client, KeyChange, LeaseStatus, ListedKey } from "../../../client/index";

/** Maximum number of keys or leases that the dashboard loads. */
export const LISTED_MAX = 10_000;
const CHANGES_PER_REQUEST = 20;

export interface Listing<Item> {
  readonly items: readonly Item[];
  /** Whether the list was truncated. */
  readonly isTruncated: boolean;
}

/** The keys under `prefixes`, without their values. */
export async function listKeys(
  client: Client,
  prefixes: readonly string[],
): Promise<Listing<ListedKey>> {
  const items: ListedKey[] = [];
  for (const prefix of prefixes) {
    for await (const item of client.list({ prefix, keysOnly: true })) {
      if (items.length === LISTED_MAX) return { items, isTruncated: true };
      items.push(item);
    }
  }
  return { items, isTruncated: false };
}

export const listLeases = (client: Client): Promise<Listing<LeaseStatus>> =>
  listPages(LISTED_MAX, async (after?: string) => {
    const { items, next_after: next } = await client.leases.list({ after });
    return { items, next };
  });

/** The latest changes of a key, the newest first. */
export const listChanges = (
  client: Client,
  key: string,
  itemsMax: number,
): Promise<Listing<KeyChange>> =>
  listPages(itemsMax, async (before?: number) => {
    const page = await client.history(key, { before, limit: CHANGES_PER_REQUEST });
    return { items: page.items, next: page.next_before };
  });

async function listPages<Item, Cursor>(
  itemsMax: number,
  read: (cursor?: Cursor) => Promise<{ items: readonly Item[]; next: Cursor | null }>,
): Promise<Listing<Item>> {
  let page = await read();
  const items = [...page.items];
  while (page.next !== null && items.length < itemsMax) {
    page = await read(page.next);
    items.push(...page.items);
  }
  return {
    items: items.slice(0, itemsMax),
    isTruncated: page.next !== null || items.length > itemsMax,
  };
}
