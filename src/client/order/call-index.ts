/** Indexes the unfinished calls of a client by the keys and prefixes that they touch. */

/** A key, or all keys with a prefix, that a call reads or writes. */
export interface Access {
  readonly key: string;
  readonly isPrefix: boolean;
  readonly isWrite: boolean;
}

export const keyAccess = (key: string, isWrite = false): Access => ({
  key,
  isPrefix: false,
  isWrite,
});
export const prefixAccess = (key: string, isWrite = false): Access => ({
  key,
  isPrefix: true,
  isWrite,
});

interface Member {
  /** Calls are numbered in the order in which they were made. */
  readonly number: number;
  readonly hasLeft: boolean;
}

/** Members that have left are removed in groups, so that a long line is not copied for each. */
const LEFT_MEMBERS_MAX = 256;

/** Calls, sorted by number. */
export class Line<Turn extends Member> {
  /** May include some that have left. */
  turns: Turn[] = [];
  private leftCount = 0;

  constructor(private readonly onEmpty?: () => void) {}

  /** Returns false if the turn is in the line already. */
  add(turn: Turn): boolean {
    const { turns } = this;
    const at = this.countBefore(turn);
    // Most lines have one call, and `push` would reserve space for many.
    if (turns.length === 0) this.turns = [turn];
    else if (at === turns.length) turns.push(turn);
    else if (turns[at] === turn) return false;
    else turns.splice(at, 0, turn);
    return true;
  }

  has(turn: Turn): boolean {
    return this.turns[this.countBefore(turn)] === turn;
  }

  onLeft(): void {
    if (++this.leftCount < this.turns.length && this.leftCount < LEFT_MEMBERS_MAX) return;
    const haveAllLeft = this.leftCount === this.turns.length;
    this.turns = haveAllLeft ? [] : this.turns.filter(({ hasLeft }) => !hasLeft);
    this.leftCount = 0;
    if (this.turns.length === 0) this.onEmpty?.();
  }

  /** Returns the latest unfinished call before `turn` that passes `test`. */
  findBefore(turn: Member, test: (earlier: Turn) => boolean): Turn | undefined {
    for (let at = this.countBefore(turn) - 1; at >= 0; at--) {
      const earlier = this.turns[at];
      if (earlier !== undefined && !earlier.hasLeft && test(earlier)) return earlier;
    }
    return undefined;
  }

  private countBefore({ number }: Member): number {
    let [low, high] = [0, this.turns.length];
    while (low < high) {
      // A new call is the last one, so that is tried first.
      const at = high === this.turns.length ? high - 1 : (low + high) >> 1;
      if ((this.turns[at]?.number ?? 0) < number) low = at + 1;
      else high = at;
    }
    return low;
  }
}

/** The lines of all keys and prefixes that have calls. */
export class Lines<Turn extends Member> {
  private keys = new Map<string, Line<Turn>>();
  private readonly prefixes = new Map<string, Line<Turn>>();
  private readonly prefixLengths = new Set<number>();
  /** For each length of a searched prefix, groups all lines by that many characters. */
  private readonly indexes = new Map<number, Map<string, Set<Line<Turn>>>>();
  /** The indexes are dropped once updating them has cost as much as building them again. */
  private indexUpdatesLeft = 0;

  get isEmpty(): boolean {
    return this.keys.size === 0 && this.prefixes.size === 0;
  }

  of({ isPrefix, key }: Access): Line<Turn> {
    const lines = isPrefix ? this.prefixes : this.keys;
    const known = lines.get(key);
    if (known !== undefined) return known;
    const line = new Line<Turn>(() => this.remove(lines, key));
    lines.set(key, line);
    if (isPrefix) this.prefixLengths.add(key.length);
    if (this.indexes.size === 0) return line;
    for (const [length, index] of this.indexes) addTo(index, key.slice(0, length), line);
    if (--this.indexUpdatesLeft < 0) this.indexes.clear();
    return line;
  }

  /** Visits the lines that share a key with `access`, until `visit` returns a result. */
  find<Found>(
    { isPrefix, key }: Access,
    visit: (line: Line<Turn>) => Found | undefined,
  ): Found | undefined {
    const own = isPrefix || this.keys.size === 0 ? undefined : this.keys.get(key);
    let found = own && visit(own);
    if (found !== undefined || (!isPrefix && this.prefixes.size === 0)) return found;
    for (const length of this.prefixLengths) {
      const outer = length <= key.length ? this.prefixes.get(key.slice(0, length)) : undefined;
      found = outer && visit(outer);
      if (found !== undefined) return found;
    }
    const inner = isPrefix ? this.linesUnder(key) : undefined;
    for (const line of inner ?? []) {
      if (line.turns.length === 0) inner?.delete(line);
      else found = visit(line);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** The result may include lines that have been removed, which are empty. */
  private linesUnder(prefix: string): Set<Line<Turn>> | undefined {
    const { indexes, keys, prefixes } = this;
    let index = indexes.get(prefix.length);
    if (index === undefined) {
      index = new Map();
      for (const [key, line] of [...keys, ...prefixes]) {
        addTo(index, key.slice(0, prefix.length), line);
      }
      if (indexes.size === 0) this.indexUpdatesLeft = keys.size + prefixes.size;
      indexes.set(prefix.length, index);
    }
    return index.get(prefix);
  }

  private remove(lines: Map<string, Line<Turn>>, key: string): void {
    lines.delete(key);
    // In V8, each replaced table of a map retains the next one, which slows garbage collection.
    if (lines === this.keys && lines.size === 0) this.keys = new Map();
    if (this.prefixes.size > 0) return;
    if (this.prefixLengths.size > 0) this.prefixLengths.clear();
    if (this.keys.size === 0 && this.indexes.size > 0) this.indexes.clear();
  }
}

function addTo<Item>(groups: Map<string, Set<Item>>, name: string, item: Item): void {
  groups.set(name, (groups.get(name) ?? new Set<Item>()).add(item));
}
