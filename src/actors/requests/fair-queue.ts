/**
 * A queue in which callers take turns. If A adds a1, a2 and a3, and then B adds b1, they are served
 * as a1, b1, a2, a3. The owner takes the first of `heads`, and calls `endTurn` and `delete`.
 * When the queue is full, the newest item of the longest line gives way to a shorter line.
 */
import { type Holder, mayDisplace } from "../../model/shares";

/** The items of one caller. */
interface Line<Item> {
  readonly items: Set<Item>;
  /** A stack for finding the newest item, which a Set cannot do. Deleted items may remain in it. */
  recent: Item[];
}

export class FairQueue<Item extends { readonly holder: Holder }> {
  size = 0;
  /** In the order of their turns. */
  readonly #lines = new Map<Holder, Line<Item>>();
  /** The longest line among those that have grown or had a turn. Finding it must not be a scan. */
  #longest: Line<Item> | null = null;

  add(item: Item): void {
    const line = this.#lines.get(item.holder) ?? { items: new Set(), recent: [] };
    this.#lines.set(item.holder, line);
    if (line.recent.length > 2 * line.items.size) line.recent = [...line.items];
    line.items.add(item);
    line.recent.push(item);
    this.size++;
    this.#updateLongest(line);
  }

  delete(item: Item): void {
    const line = this.#lines.get(item.holder);
    if (!line?.items.delete(item)) return;
    this.size--;
    if (line.items.size === 0) this.#lines.delete(item.holder);
  }

  countOf(holder: Holder): number {
    return this.#lines.get(holder)?.items.size ?? 0;
  }

  headOf(holder: Holder): Item | undefined {
    return this.#lines.get(holder)?.items.values().next().value;
  }

  /** Yields the oldest item of each caller, in the order of their turns. */
  *heads(): Generator<Item> {
    for (const { items } of this.#lines.values()) {
      const [head] = items;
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
    while (newest !== undefined && !line.items.has(newest)) newest = line.recent.pop();
    return newest;
  }

  toArray(): Item[] {
    return [...this.#lines.values()].flatMap(({ items }) => [...items]);
  }

  #updateLongest(line: Line<Item>): void {
    if (line.items.size > (this.#longest?.items.size ?? 0)) this.#longest = line;
  }
}
