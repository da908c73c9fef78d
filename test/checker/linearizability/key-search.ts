/**
 * Searches for an order of one key's operations that satisfies both the model and real time.
 *
 * This is Wing and Gong's search with Lowe's memoization, as in Porcupine (Lowe, "Testing for
 * linearizability", 2017). An operation can come next if it was invoked before any remaining
 * operation returned. A configuration (the placed operations and the resulting state) is explored
 * only once. Three optimizations are added:
 * - A mutation with a known revision comes after all responses that report a lower one.
 * - A valid operation that does not change the state is placed without backtracking.
 * - Unanswered operations are optional and tried last, one per equivalence class.
 */
import { assert } from "../../../src/base/assert";
import { mutationRevision, type Operation, reportedKeyRevision } from "./history";
import { ABSENT_KEY, type KeyState, stepKey } from "./key-model";
import { groupUnanswered, isAnswered } from "./unanswered";

export type SearchResult =
  | { readonly kind: "found"; readonly steps: number }
  | ({ readonly kind: "impossible"; readonly steps: number } & DeadEnd)
  | { readonly kind: "exhausted"; readonly steps: number };

/** The longest partial order that could not be extended. */
export interface DeadEnd {
  readonly placed: readonly Operation[];
  /** The state after the placed operations. */
  readonly state: KeyState;
  /** One of these had to come next. */
  readonly stuck: readonly StuckOperation[];
}

export interface StuckOperation {
  readonly operation: Operation;
  /** A remaining operation that reports a lower revision and so must come first. */
  readonly waitsFor: Operation | null;
}

/** A node or the head of the linked list of remaining operations. */
interface Link {
  next: Answered | null;
}

/** An operation with a response. It must appear in the order. */
interface Answered extends Link {
  readonly operation: Operation;
  /** Position in invocation order. */
  readonly rank: number;
  /** Whether the response reports a revision of the key. */
  readonly isDated: boolean;
  /** For a mutation with a known revision, the number of responses that report a lower one. */
  readonly datedBefore: number | null;
  previous: Link;
}

/** Interchangeable unanswered operations. They are used in invocation order. */
interface UnansweredGroup {
  readonly operations: readonly Operation[];
  used: number;
}

type Candidate = Answered | UnansweredGroup;

/** One level of the depth-first search. */
interface Frame {
  /** The operation placed last, or null at the root. */
  readonly placed: { readonly operation: Operation; readonly from: Candidate } | null;
  readonly state: KeyState;
  /** The highest rank placed so far. */
  readonly reach: number;
  readonly candidates: readonly Candidate[];
  /** How many of the candidates were tried. */
  tried: number;
}

/** Whether a revision between `after` and `before` is missing from all responses. */
export type HasGap = (after: number, before: number) => boolean;

/**
 * Searches for a valid order, trying at most `stepsMax` placements. `operations` must belong to one
 * key and exclude failed ones. Unanswered operations are tried only where `hasGap` holds. With a
 * custom `hasGap`, a found order is valid, but a failed search proves nothing.
 */
export function searchOrder(
  operations: readonly Operation[],
  stepsMax: number,
  hasGap: HasGap = () => true,
): SearchResult {
  return new KeySearch(operations, hasGap).run(stepsMax);
}

class KeySearch {
  readonly #head: Link = { next: null };
  #answeredLeft: number;
  /** Sorted revisions of the acknowledged mutations. */
  readonly #revisions: readonly number[];
  #revisionsPlaced = 0;
  #datedPlaced = 0;
  readonly #unansweredGroups: readonly UnansweredGroup[];
  readonly #frames: Frame[] = [];
  readonly #visited = new Set<string>();
  #deadEnd: DeadEnd | null = null;

  constructor(
    operations: readonly Operation[],
    private readonly hasGap: HasGap,
  ) {
    const byInvocation = operations.toSorted((one, other) => one.invokedAt - other.invokedAt);
    const answered = byInvocation.filter(isAnswered);
    this.#answeredLeft = answered.length;
    this.#unansweredGroups = groupUnanswered(byInvocation).map((group) => ({
      operations: group,
      used: 0,
    }));
    this.#revisions = sortRevisions(answered.map(mutationRevision));
    link(this.#head, answered);
  }

  run(stepsMax: number): SearchResult {
    let steps = 0;
    this.#push(null, ABSENT_KEY, -1);
    while (this.#answeredLeft > 0) {
      const frame = this.#frames.at(-1);
      if (frame === undefined) break;
      const candidate = frame.candidates[frame.tried++];
      if (candidate === undefined) this.#backtrack(frame);
      else if (steps++ === stepsMax) return { kind: "exhausted", steps: stepsMax };
      else this.#tryNext(frame, candidate);
    }
    if (this.#answeredLeft === 0) return { kind: "found", steps };
    assert(this.#deadEnd !== null, "a failed search must have recorded a dead end");
    return { kind: "impossible", steps, ...this.#deadEnd };
  }

  #tryNext(frame: Frame, from: Candidate): void {
    if ("used" in from) {
      const operation = from.operations[from.used];
      assert(operation !== undefined, "a candidate must have a remaining operation");
      const state = this.#hasRevisionGap(frame.state) ? stepKey(frame.state, operation) : null;
      if (state !== null) this.#place({ operation, from }, state, frame.reach);
      return;
    }
    const { operation, rank, datedBefore } = from;
    if (datedBefore !== null && datedBefore !== this.#datedPlaced) return;
    const state = stepKey(frame.state, operation);
    if (state === null) return;
    // An operation that changes nothing can always go first, so skip the alternatives.
    if (state === frame.state) frame.tried = frame.candidates.length;
    this.#place({ operation, from }, state, Math.max(frame.reach, rank));
  }

  /** Whether an unused revision leaves a gap for an unanswered mutation. */
  #hasRevisionGap({ revision }: KeyState): boolean {
    const next = this.#revisions[this.#revisionsPlaced] ?? Number.POSITIVE_INFINITY;
    return this.hasGap(revision, next);
  }

  #place(placed: NonNullable<Frame["placed"]>, state: KeyState, reach: number): void {
    this.#take(placed.from);
    const nextRevision = this.#revisions[this.#revisionsPlaced];
    if (nextRevision !== undefined && nextRevision <= state.revision) {
      this.#undoTake(placed.from);
      return;
    }
    const configuration = this.#configuration(state, reach);
    if (this.#visited.has(configuration)) {
      this.#undoTake(placed.from);
    } else {
      this.#visited.add(configuration);
      this.#push(placed, state, reach);
    }
  }

  #push(placed: Frame["placed"], state: KeyState, reach: number): void {
    this.#frames.push({ placed, state, reach, candidates: this.#candidates(), tried: 0 });
  }

  #backtrack(frame: Frame): void {
    // There is one root frame and one frame per placed operation.
    if (this.#deadEnd === null || this.#frames.length - 1 > this.#deadEnd.placed.length) {
      this.#deadEnd = {
        placed: this.#frames.flatMap(({ placed }) => placed?.operation ?? []),
        state: frame.state,
        stuck: frame.candidates.flatMap((one) => ("used" in one ? [] : this.#stuck(one))),
      };
    }
    this.#frames.pop();
    if (frame.placed !== null) this.#undoTake(frame.placed.from);
  }

  #stuck({ operation, datedBefore }: Answered): StuckOperation {
    const revision = mutationRevision(operation);
    if (revision === null || datedBefore === this.#datedPlaced)
      return { operation, waitsFor: null };
    let left = this.#head.next;
    while (left !== null && (reportedKeyRevision(left.operation) ?? revision) >= revision) {
      left = left.next;
    }
    return { operation, waitsFor: left === null ? null : left.operation };
  }

  /** Returns the operations that were invoked before any remaining operation returned. */
  #candidates(): readonly Candidate[] {
    const candidates: Candidate[] = [];
    let firstAnswer = Number.POSITIVE_INFINITY;
    for (let node = this.#head.next; node !== null; node = node.next) {
      if (node.operation.invokedAt > firstAnswer) break;
      firstAnswer = Math.min(firstAnswer, node.operation.returnedAt);
      candidates.push(node);
    }
    for (const group of this.#unansweredGroups) {
      const next = group.operations[group.used];
      if (next !== undefined && next.invokedAt <= firstAnswer) candidates.push(group);
    }
    return candidates;
  }

  /** Returns the memoization key for the set of placed operations and the resulting state. */
  #configuration({ value, revision, exact, unseen }: KeyState, reach: number): string {
    let left = "";
    for (let node = this.#head.next; node !== null && node.rank < reach; node = node.next) {
      left += `,${node.rank}`;
    }
    let used = "";
    for (const [sort, group] of this.#unansweredGroups.entries()) {
      if (group.used > 0) used += `,${sort}x${group.used}`;
    }
    return `${reach}-${left}+${used}|${revision},${exact},${unseen},${value === null}:${value}`;
  }

  #take(from: Candidate): void {
    if ("used" in from) {
      from.used++;
      return;
    }
    from.previous.next = from.next;
    if (from.next !== null) from.next.previous = from.previous;
    this.#answeredLeft--;
    if (from.isDated) this.#datedPlaced++;
    if (from.datedBefore !== null) this.#revisionsPlaced++;
  }

  /** Undoes the most recent `#take`, which must have been for `from`. */
  #undoTake(from: Candidate): void {
    if ("used" in from) {
      from.used--;
      return;
    }
    from.previous.next = from;
    if (from.next !== null) from.next.previous = from;
    this.#answeredLeft++;
    if (from.isDated) this.#datedPlaced--;
    if (from.datedBefore !== null) this.#revisionsPlaced--;
  }
}

/** Links the operations after `head`, in order. */
function link(head: Link, operations: readonly Operation[]): void {
  const dates = sortRevisions(operations.map(reportedKeyRevision));
  const before = new Map<number, number>();
  for (const [count, date] of dates.entries()) if (!before.has(date)) before.set(date, count);
  let previous = head;
  for (const [rank, operation] of operations.entries()) {
    const revision = mutationRevision(operation);
    const node: Answered = {
      operation,
      rank,
      isDated: reportedKeyRevision(operation) !== null,
      datedBefore: revision === null ? null : (before.get(revision) ?? 0),
      previous,
      next: null,
    };
    previous.next = node;
    previous = node;
  }
}

const sortRevisions = (revisions: readonly (number | null)[]): number[] =>
  revisions.filter((revision) => revision !== null).sort((one, other) => one - other);
