/**
 * Finds the unfinished calls of a client that share a key with a new call.
 *
 * Each key and each prefix that is in use has a list of its calls, oldest first. Suppose that there
 * are lists for the keys `a/1` and `b/1`, and for the prefixes `a/` and `b/x/`:
 *
 *     a call on     shares a key with the calls on
 *     key a/1       key a/1, prefix a/
 *     key a/2       prefix a/
 *     prefix b/     key b/1, prefix b/x/
 */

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
  /** Whether the call has finished. */
  readonly hasLeft: boolean;
}

/** Members that have left are removed in groups, so that a long list is not copied for each. */
const LEFT_MEMBERS_MAX = 256;

/** The calls on one key or prefix, sorted by number. */
export class CallList<Turn extends Member> {
  /** May include some that have left. */
  turns: Turn[] = [];
  private leftCount = 0;

  constructor(private readonly onEmpty?: () => void) {}

  /** Returns false if the turn is in the list already. */
  add(turn: Turn): boolean {
    const { turns } = this;
    const at = this.countBefore(turn);
    // Most lists have one call, and `push` would reserve space for many.
    if (turns.length === 0) this.turns = [turn];
    else if (at === turns.length) turns.push(turn);
    else if (turns[at] === turn) return false;
    else turns.splice(at, 0, turn);
    return true;
  }

  has(turn: Turn): boolean {
    return this.turns[this.countBefore(turn)] === turn;
  }

  /** Records that one of its calls has finished. */
  onLeft(): void {
    this.leftCount++;
    if (this.leftCount < this.turns.length && this.leftCount < LEFT_MEMBERS_MAX) return;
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

/** Returns a result to end a search, or undefined to continue with the next list. */
type Visit<Turn extends Member, Found> = (list: CallList<Turn>) => Found | undefined;

/** The lists of all keys and prefixes that have calls. */
export class CallIndex<Turn extends Member> {
  private keys = new Map<string, CallList<Turn>>();
  private readonly prefixes = new Map<string, CallList<Turn>>();
  private readonly prefixLengths = new Set<number>();
  /**
   * Finds the lists under a prefix without a scan. The first search for a prefix of length 2 groups
   * all lists by their first 2 characters, and later searches of that length reuse the grouping.
   */
  private readonly groupings = new Map<number, Map<string, Set<CallList<Turn>>>>();
  /** The groupings are dropped once updating them has cost as much as building them again. */
  private groupingUpdatesLeft = 0;

  get isEmpty(): boolean {
    return this.keys.size === 0 && this.prefixes.size === 0;
  }

  /** Returns the list of exactly this key or prefix, and creates it if necessary. */
  of({ isPrefix, key }: Access): CallList<Turn> {
    const lists = isPrefix ? this.prefixes : this.keys;
    const known = lists.get(key);
    if (known !== undefined) return known;
    const list = new CallList<Turn>(() => this.remove(lists, key));
    lists.set(key, list);
    if (isPrefix) this.prefixLengths.add(key.length);
    if (this.groupings.size === 0) return list;
    for (const [length, grouping] of this.groupings) addTo(grouping, key.slice(0, length), list);
    if (--this.groupingUpdatesLeft < 0) this.groupings.clear();
    return list;
  }

  /** Visits the lists that share a key with `access`, until `visit` returns a result. */
  find<Found>({ isPrefix, key }: Access, visit: Visit<Turn, Found>): Found | undefined {
    if (isPrefix) return this.findInPrefixesOf(key, visit) ?? this.findUnder(key, visit);
    const own = this.keys.size === 0 ? undefined : this.keys.get(key);
    const found = own && visit(own);
    return found ?? this.findInPrefixesOf(key, visit);
  }

  /** Visits the lists of the prefixes with which `key` starts. */
  private findInPrefixesOf<Found>(key: string, visit: Visit<Turn, Found>): Found | undefined {
    if (this.prefixes.size === 0) return undefined;
    for (const length of this.prefixLengths) {
      const list = length <= key.length ? this.prefixes.get(key.slice(0, length)) : undefined;
      const found = list && visit(list);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Visits the lists of the keys and prefixes that start with `prefix`. */
  private findUnder<Found>(prefix: string, visit: Visit<Turn, Found>): Found | undefined {
    const lists = this.listsUnder(prefix);
    if (lists === undefined) return undefined;
    for (const list of lists) {
      if (list.turns.length === 0) {
        lists.delete(list);
        continue;
      }
      const found = visit(list);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** The result may include lists that have been removed, which are empty. */
  private listsUnder(prefix: string): Set<CallList<Turn>> | undefined {
    const { groupings, keys, prefixes } = this;
    let grouping = groupings.get(prefix.length);
    if (grouping === undefined) {
      grouping = new Map();
      for (const [key, list] of [...keys, ...prefixes]) {
        addTo(grouping, key.slice(0, prefix.length), list);
      }
      if (groupings.size === 0) this.groupingUpdatesLeft = keys.size + prefixes.size;
      groupings.set(prefix.length, grouping);
    }
    return grouping.get(prefix);
  }

  private remove(lists: Map<string, CallList<Turn>>, key: string): void {
    lists.delete(key);
    // In V8, each replaced table of a map retains the next one, which slows garbage collection.
    if (lists === this.keys && lists.size === 0) this.keys = new Map();
    if (this.prefixes.size > 0) return;
    if (this.prefixLengths.size > 0) this.prefixLengths.clear();
    if (this.keys.size === 0 && this.groupings.size > 0) this.groupings.clear();
  }
}

function addTo<Item>(groups: Map<string, Set<Item>>, name: string, item: Item): void {
  groups.set(name, (groups.get(name) ?? new Set<Item>()).add(item));
}
