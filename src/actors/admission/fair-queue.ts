/**
 * A queue in which callers take turns. If A adds a1, a2 and a3, and then B adds b1, they are served
 * as a1, b1, a2, a3. The owner takes the first of `heads`, and calls `endTurn` and `delete`.
 * When the queue is full, the newest item of the longest line gives way to a shorter line.
 */
import { type Holder, mayDisplace } from "../../model/shares";

/** It is emptied when its item is deleted, because an item can keep a large request in memory. */
interface Slot<Item> {
  item: Item | undefined;
}

/** The items of one caller. */
interface Line<Item> {
  readonly items: Map<Item, Slot<Item>>;
  /** A stack for finding the newest item, which a Map cannot do. Empty slots may remain in it. */
  recent: Slot<Item>[];
}

export class FairQueue<Item extends { readonly holder: Holder }> {
  size = 0;
  /** In the order of their turns. */
  readonly #lines = new Map<Holder, Line<Item>>();
  /** The longest line among those that have grown or had a turn. Finding it must not be a scan. */
  #longest: Line<Item> | null = null;

  add(item: Item): void {
    const line = this.#lines.getOrInsertComputed(item.holder, () => ({
      items: new Map(),
      recent: [],
    }));
    if (line.recent.length > 2 * line.items.size) line.recent = [...line.items.values()];
    const slot = { item };
    line.items.set(item, slot);
    line.recent.push(slot);
    this.size++;
    this.#updateLongest(line);
  }

  delete(item: Item): void {
    const line = this.#lines.get(item.holder);
    const slot = line?.items.get(item);
    if (line === undefined || slot === undefined) return;
    slot.item = undefined;
    line.items.delete(item);
    this.size--;
    if (line.items.size === 0) this.#lines.delete(item.holder);
  }

  countOf(holder: Holder): number {
    return this.#lines.get(holder)?.items.size ?? 0;
  }

  headOf(holder: Holder): Item | undefined {
    return this.#lines.get(holder)?.items.keys().next().value;
  }

  /** Yields the oldest item of each caller, in the order of their turns. */
  *heads(): Generator<Item> {
    for (const { items } of this.#lines.values()) {
      const [head] = items.keys();
      if (head !== undefined) yield head;
    }
  }

  /** Moves a caller to the end of the order. */
  endTurn(holder: Holder): void {
    const line = this.#lines.get(holder);
    if (line === undefined || this.#lines.size === 1) return;
    this.#lines.delete(holder);
    this.#lines.set(holder, line);
    this.#updateLongest(line);
  }

  /** For a full queue: returns the item that must give way to one of `holder`, if there is one. */
  findDisplaced(holder: Holder): Item | undefined {
    const held = this.countOf(holder);
    const line = this.#longest;
    if (line === null || !mayDisplace(held, 1, line.items.size)) return undefined;
    let newest = line.recent.pop();
    while (newest !== undefined && newest.item === undefined) newest = line.recent.pop();
    return newest?.item;
  }

  toArray(): Item[] {
    return [...this.#lines.values()].flatMap(({ items }) => [...items.keys()]);
  }

  #updateLongest(line: Line<Item>): void {
    if (line.items.size > (this.#longest?.items.size ?? 0)) this.#longest = line;
  }
}
