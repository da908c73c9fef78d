/**
 * Joins the extents of several logs into a prefix of one leader's log.
 *
 * An index and a term identify an entry and all entries before it (Raft §5.3), so the entries of a
 * cluster form a tree, with one branch for each term. Within a term, entries with consecutive
 * indexes follow each other, whichever disks they come from. Where a branch begins must be proven:
 * a log has both entries, or it shows that the entry before the branch is the committed one.
 *
 *     a:  5/1  6/1  ---  8/2  9/2         index/term; --- is damaged
 *     b:  ---  6/1  7/2  ---
 *     c:  5/1  6/1  7/1                   result: 5/1  6/1  7/2  8/2  9/2
 *
 * Here, b shows that term 2 begins after 6/1, and a continues that term, so c's 7/1 was replaced.
 * As in an election, the highest term wins (§5.4.1). Entries that conflict with a committed one are
 * left out, because their clients may have been notified that they failed.
 */
import { bisect } from "../../base/bisect";
import { type Extent, lastIndexOf } from "./log-fragment";

export interface Position {
  readonly index: number;
  readonly term: number;
}

/** An entry that the file at `path` shows to be committed. */
export interface Committed extends Position {
  readonly path: string;
  /** Only a snapshot has it. */
  readonly stateHash?: string;
}

/** Two files that cannot belong to one history, as after a rollback of disks. */
export interface Contradiction {
  readonly index: number;
  readonly paths: readonly [string, string];
}

/** The part of an extent that the result uses. */
export interface Step {
  readonly extent: Extent;
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** The entries of one term that connect to the snapshot. */
interface Branch {
  readonly parent: Branch | null;
  readonly firstIndex: number;
  lastIndex: number;
  readonly steps: Step[];
}

export const pathOf = ({ file }: Extent): string => file.directory.describe(file.name);

export class History {
  /** Ordered by term, and then by first index. */
  readonly #extents: readonly Extent[];
  /** Ordered by term, and then by index. Without a contradiction, that is the order of the log. */
  readonly #committed: readonly Committed[];

  constructor(extents: readonly Extent[], snapshots: readonly Committed[]) {
    this.#extents = extents.toSorted((a, b) => a.term - b.term || a.firstIndex - b.firstIndex);
    // The sort is stable, so the snapshots of one entry come first, next to each other.
    this.#committed = [...snapshots, ...extents.flatMap(committedEnds)].sort(
      (a, b) => a.term - b.term || a.index - b.index,
    );
  }

  /** Returns null if all files can belong to one history, which `join` requires. */
  findContradiction(): Contradiction | null {
    return this.#findConflictingCommits() ?? this.#findReusedTerm();
  }

  /**
   * Returns the entries to apply after the snapshot that ends at `base`. It grows the tree from
   * there, term by term, and returns the path to the end of the last branch.
   */
  join(base: Position): readonly Step[] {
    let last: Branch = { parent: null, firstIndex: base.index, lastIndex: base.index, steps: [] };
    const branches = new Map([[base.term, last]]);
    const branchPoints = this.#findBranchPoints();
    for (const extent of this.#extents) {
      const { term } = extent;
      const branch = branches.get(term) ?? connect(branchPoints.get(term), branches);
      if (branch === null) continue;
      const step = this.#findStep(extent, branch.lastIndex + 1);
      if (step === null) continue;
      branch.steps.push(step);
      branch.lastIndex = step.lastIndex;
      branches.set(term, branch);
      last = branch;
    }
    return collectSteps(last);
  }

  /**
   * Returns the extent's entries from `firstIndex` on, or null if it has none to add there. They
   * must lie after all committed entries of earlier terms, and before those of later terms.
   */
  #findStep(extent: Extent, firstIndex: number): Step | null {
    const earlier = this.#splitCommitted(({ term }) => term < extent.term).before;
    const later = this.#splitCommitted(({ term }) => term <= extent.term).after;
    if (firstIndex < extent.firstIndex || firstIndex <= (earlier?.index ?? 0)) return null;
    const lastIndex = Math.min(lastIndexOf(extent), (later?.index ?? Infinity) - 1);
    return firstIndex <= lastIndex ? { extent, firstIndex, lastIndex } : null;
  }

  /** Returns the entry before the first of each term, where that is proven. */
  #findBranchPoints(): ReadonlyMap<number, Position> {
    const points = new Map<number, Position>();
    for (const extent of this.#extents) {
      const term = extent.previousTerm ?? this.#inferPreviousTerm(extent);
      if (term !== null && term < extent.term)
        points.set(extent.term, { index: extent.firstIndex - 1, term });
    }
    return points;
  }

  /**
   * If the entry before the extent is damaged but committed, any node's committed entry at that
   * index is the same. It is committed if its own log says so, or if the entry after it is.
   *
   *     a:  6/1  ---  8/2  9/2      both logs are committed up to 9,
   *     b:  6/1  7/1  ---  9/2      so the entry before a's 8/2 is b's 7/1
   */
  #inferPreviousTerm({ firstIndex, fragment, term }: Extent): number | null {
    const index = firstIndex - 1;
    const isCommitted = index <= fragment.commitIndex || this.#committedTerm(firstIndex) === term;
    return isCommitted ? this.#committedTerm(index) : null;
  }

  /**
   * Returns the term of the first known committed entry from `index` on. If an entry of that term
   * exists at `index`, it is committed too.
   */
  #committedTerm(index: number): number | null {
    if (index === 0) return 0;
    return this.#splitCommitted((one) => one.index < index).after?.term ?? null;
  }

  /** Returns the last committed entry for which `isBefore` is true, and the one after it. */
  #splitCommitted(
    isBefore: (one: Committed) => boolean,
  ): Record<"before" | "after", Committed | undefined> {
    const committed = this.#committed;
    const position = bisect(0, committed.length, (at) => {
      const one = committed[at];
      return one !== undefined && isBefore(one);
    });
    return { before: committed[position - 1], after: committed[position] };
  }

  /** All committed entries are in one log, in which a higher term has higher indexes. */
  #findConflictingCommits(): Contradiction | null {
    for (const [position, one] of this.#committed.entries()) {
      const next = this.#committed[position + 1];
      if (next === undefined || next.index > one.index) continue;
      const isOtherState = next.stateHash !== undefined && next.stateHash !== one.stateHash;
      if (next.term === one.term && !isOtherState) continue;
      return { index: next.index, paths: [one.path, next.path] };
    }
    return null;
  }

  /** A term has one leader, which writes each index once. */
  #findReusedTerm(): Contradiction | null {
    // Among the earlier extents of the term, this one covers all that the next can overlap.
    let furthest: Extent | null = null;
    for (const extent of this.#extents) {
      if (furthest === null || furthest.term !== extent.term) {
        furthest = extent;
        continue;
      }
      const index = findDifference(furthest, extent);
      if (index !== null) return { index, paths: [pathOf(furthest), pathOf(extent)] };
      if (lastIndexOf(extent) > lastIndexOf(furthest)) furthest = extent;
    }
    return null;
  }
}

/** Returns the first and the last committed entry of the extent, which stand for all between. */
function committedEnds(extent: Extent): readonly Committed[] {
  const { firstIndex, fragment, term } = extent;
  const lastIndex = Math.min(lastIndexOf(extent), fragment.commitIndex);
  if (lastIndex < firstIndex) return [];
  const path = pathOf(extent);
  return [firstIndex, lastIndex].map((index) => ({ index, term, path }));
}

/** Returns the first index at which the entries differ. `later` must not start before `earlier`. */
function findDifference(earlier: Extent, later: Extent): number | null {
  const shift = later.firstIndex - earlier.firstIndex;
  const position = later.checksums.findIndex(
    (checksum, at) => checksum !== (earlier.checksums[at + shift] ?? checksum),
  );
  return position === -1 ? null : later.firstIndex + position;
}

/** Returns an empty branch after `start`, if one of `branches` has that entry. */
function connect(
  start: Position | undefined,
  branches: ReadonlyMap<number, Branch>,
): Branch | null {
  const parent = start && branches.get(start.term);
  if (!parent || start.index < parent.firstIndex || start.index > parent.lastIndex) return null;
  return { parent, firstIndex: start.index + 1, lastIndex: start.index, steps: [] };
}

/** Follows each branch up to where the next one leaves it. */
function collectSteps(last: Branch): readonly Step[] {
  const steps: Step[] = [];
  let end = last.lastIndex;
  for (let branch: Branch | null = last; branch !== null; branch = branch.parent) {
    for (const step of branch.steps.toReversed()) {
      if (step.firstIndex <= end) steps.push({ ...step, lastIndex: Math.min(step.lastIndex, end) });
    }
    end = branch.firstIndex - 1;
  }
  return steps.reverse();
}
