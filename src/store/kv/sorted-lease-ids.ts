import type { LeaseId } from "../../model/types";

/** A page that grows beyond this size is split. */
const PAGE_IDS_MAX = 512;

/** Lease IDs in ascending order. They are kept in pages, so that a change moves few of them. */
export class SortedLeaseIds {
  /** No page is empty. */
  readonly #pages: LeaseId[][] = [];

  /** The ID must not be present. */
  add(id: LeaseId): void {
    const pageIndex = Math.max(0, this.#pageOf(id));
    const page = this.#pages[pageIndex];
    if (page === undefined) {
      this.#pages.push([id]);
      return;
    }
    page.splice(countUpTo(page, id), 0, id);
    if (page.length <= PAGE_IDS_MAX) return;
    this.#pages.splice(pageIndex + 1, 0, page.splice(PAGE_IDS_MAX / 2));
  }

  /** The ID must be present. */
  delete(id: LeaseId): void {
    const pageIndex = this.#pageOf(id);
    const page = this.#pages[pageIndex] ?? [];
    page.splice(countUpTo(page, id) - 1, 1);
    const next = this.#pages[pageIndex + 1];
    if (page.length === 0) this.#pages.splice(pageIndex, 1);
    else if (next !== undefined && page.length + next.length <= PAGE_IDS_MAX / 2) {
      this.#pages.splice(pageIndex, 2, page.concat(next));
    }
  }

  /** Returns the first `limit` IDs above `after`. */
  above(after: LeaseId, limit: number): LeaseId[] {
    const ids: LeaseId[] = [];
    for (let at = Math.max(0, this.#pageOf(after)); ids.length < limit; at++) {
      const page = this.#pages[at];
      if (page === undefined) break;
      const start = countUpTo(page, after);
      ids.push(...page.slice(start, start + limit - ids.length));
    }
    return ids;
  }

  /** Returns the last page that starts at or below `id`, or -1. */
  #pageOf(id: LeaseId): number {
    return partitionPoint(this.#pages.length, (at) => (this.#pages[at]?.[0] ?? id) <= id) - 1;
  }
}

const countUpTo = (page: readonly LeaseId[], id: LeaseId): number =>
  partitionPoint(page.length, (at) => (page[at] ?? id) <= id);

/** Returns the first index for which `isBelow` is false. */
function partitionPoint(length: number, isBelow: (index: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBelow(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
