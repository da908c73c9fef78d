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
    if (at === turns.length) turns.push(turn);
    else if (turns[at] === turn) return false;
    else turns.splice(at, 0, turn);
    return true;
  }

  onLeft(): void {
    if (++this.leftCount < this.turns.length && this.leftCount < LEFT_MEMBERS_MAX) return;
    this.turns = this.turns.filter(({ hasLeft }) => !hasLeft);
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
  private readonly keys = new Map<string, Line<Turn>>();
  private readonly prefixes = new Map<string, Line<Turn>>();

  of({ isPrefix, key }: Access): Line<Turn> {
    const lines = isPrefix ? this.prefixes : this.keys;
    let line = lines.get(key);
    if (line === undefined) {
      line = new Line(() => lines.delete(key));
      lines.set(key, line);
    }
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
    for (const [prefix, line] of this.prefixes) {
      if (key.startsWith(prefix) || (isPrefix && prefix.startsWith(key))) found = visit(line);
      if (found !== undefined) return found;
    }
    for (const [other, line] of isPrefix ? this.keys : []) {
      if (other.startsWith(key)) found = visit(line);
      if (found !== undefined) return found;
    }
    return undefined;
  }
}
