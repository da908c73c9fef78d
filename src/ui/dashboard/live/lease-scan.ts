/** Keeps a list of leases current at a fixed cost: each refresh rereads only the next few pages. */
import type { Client, LeaseStatus } from "../../../client/index";

export const PAGES_PER_REFRESH = 3;
/** The budget of the first read, and of each continuation: 10,000 leases. */
export const PAGES_PER_STEP = 100;

export interface LeaseScan {
  /** Sorted by ID. */
  readonly items: readonly LeaseStatus[];
  /** Where the next read starts, and how many pages precede that. */
  readonly next: { readonly after?: string; readonly page: number };
  /** Where the last pass reached its limit; null if it read all leases. */
  readonly stoppedAt: LeaseScan["next"] | null;
}

export const NO_LEASES: LeaseScan = { items: [], next: { page: 0 }, stoppedAt: null };

/** Reads up to `pageCount` pages of a pass that ends after `pagesMax` pages. */
export async function scanLeases(
  leases: Pick<Client["leases"], "list">,
  scan: LeaseScan,
  pageCount: number,
  pagesMax: number,
): Promise<LeaseScan> {
  let { after, page } = scan.next;
  const items = scan.items.filter(({ lease }) => BigInt(lease) <= BigInt(after ?? 0));
  do {
    const found = await leases.list({ after });
    items.push(...found.items);
    if (found.next_after === null) return { ...NO_LEASES, items };
    after = found.next_after;
    if (++page >= pagesMax) return { ...NO_LEASES, items, stoppedAt: { after, page } };
  } while (page < scan.next.page + pageCount);
  const unread = scan.items.filter(({ lease }) => BigInt(lease) > BigInt(after));
  return { ...scan, items: [...items, ...unread], next: { after, page } };
}
