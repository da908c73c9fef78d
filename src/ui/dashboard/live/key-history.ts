/** Reads the history of a key, up to a limit. */
import type { Client, KeyChange } from "../../../client/index";

const CHANGES_PER_REQUEST = 20;

export interface ChangeList {
  readonly items: readonly KeyChange[];
  /** Whether the list was truncated. */
  readonly isTruncated: boolean;
}

/** The latest changes of a key, the newest first. */
export async function listChanges(
  client: Client,
  key: string,
  itemsMax: number,
): Promise<ChangeList> {
  const items: KeyChange[] = [];
  let before: number | null | undefined;
  while (before !== null && items.length < itemsMax) {
    const page = await client.history(key, { before, limit: CHANGES_PER_REQUEST });
    items.push(...page.items);
    before = page.next_before;
  }
  const isTruncated = before !== null || items.length > itemsMax;
  return { items: items.slice(0, itemsMax), isTruncated };
}
