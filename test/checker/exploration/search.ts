/** A breadth-first search of every reachable state, which finds shortest counterexamples. */

export interface Step<State> {
  readonly label: string;
  readonly to: State;
  /** Whether the step is a fault or a lost message. Progress must not depend on those. */
  readonly isFault?: boolean;
}

export interface Violation {
  readonly property: string;
  readonly detail: string;
}

export interface Model<State> {
  readonly initial: State;
  /** Returns a fixed number of 32-bit integers, which are equal only for equal states. */
  encode(state: State): readonly number[];
  decode(code: Int32Array): State;
  steps(state: State): readonly Step<State>[];
  checkSafety(state: State): Violation | null;
  /** Every state must be able to reach a settled one without faults. */
  isSettled(state: State): boolean;
  describeStuck(state: State): Violation;
}

export interface Exploration {
  readonly states: number;
  readonly counterexample: (Violation & { readonly trace: readonly string[] }) | null;
}

/** Numbers the codes of states in order. A `Map` of strings is too slow for millions of them. */
class StateTable {
  size = 0;
  #codes = new Int32Array(0);
  /** An open-addressing hash table of state numbers, with -1 for a free slot. */
  #slots = new Int32Array(0);

  constructor(private readonly width: number) {}

  at(index: number): Int32Array {
    return this.#codes.subarray(index * this.width, (index + 1) * this.width);
  }

  /** Returns the number of the state, and adds the state if it is new. */
  add(code: readonly number[]): number {
    if (2 * this.size >= this.#slots.length) this.#grow();
    for (let i = 0; i < this.width; i++) this.#codes[this.size * this.width + i] = code[i];
    const slot = this.#findSlot(this.size);
    if (this.#slots[slot] < 0) this.#slots[slot] = this.size++;
    return this.#slots[slot];
  }

  #findSlot(index: number): number {
    const { width } = this;
    const codes = this.#codes;
    let hash = 0;
    for (let i = 0; i < width; i++) {
      hash = Math.imul(hash ^ codes[index * width + i], 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    for (; ; hash++) {
      const slot = hash & (this.#slots.length - 1);
      const other = this.#slots[slot];
      if (other < 0) return slot;
      let i = 0;
      while (i < width && codes[other * width + i] === codes[index * width + i]) i++;
      if (i === width) return slot;
    }
  }

  #grow(): void {
    const capacity = Math.max(16, 2 * this.size);
    const codes = new Int32Array(capacity * this.width);
    codes.set(this.#codes);
    this.#codes = codes;
    this.#slots = new Int32Array(2 * capacity).fill(-1);
    for (let index = 0; index < this.size; index++) this.#slots[this.#findSlot(index)] = index;
  }
}

/** The successors of state `i` are the `targets` from `starts[i]` to before `starts[i + 1]`. */
interface Graph {
  readonly starts: number[];
  readonly targets: number[];
}

/** Marks every state from which a marked one is reachable. Most edges lead to later states. */
function markAncestors({ starts, targets }: Graph, marks: boolean[]): void {
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false;
    for (let index = marks.length - 1; index >= 0; index--) {
      for (let edge = starts[index]; !marks[index] && edge < starts[index + 1]; edge++) {
        marks[index] = marks[targets[edge]];
        hasChanged ||= marks[index];
      }
    }
  }
}

/** Visits all states, or stops at the first violation. */
export function search<State>(model: Model<State>): Exploration {
  const table = new StateTable(model.encode(model.initial).length);
  const numberOf = (state: State) => table.add(model.encode(state));
  const stateAt = (index: number) => model.decode(table.at(index));
  const parents = [numberOf(model.initial)];
  const faultFree: Graph = { starts: [0], targets: [] };
  const canSettle: boolean[] = [];

  const traceTo = (index: number): string[] => {
    if (index === 0) return [];
    const steps = model.steps(stateAt(parents[index])).filter(({ to }) => numberOf(to) === index);
    return [...traceTo(parents[index]), steps[0].label];
  };
  const fail = (index: number, violation: Violation): Exploration => ({
    states: table.size,
    counterexample: { ...violation, trace: traceTo(index) },
  });

  const visit = (index: number): Violation | null => {
    const state = stateAt(index);
    const violation = model.checkSafety(state);
    if (violation !== null) return violation;
    canSettle.push(model.isSettled(state));
    for (const { isFault, to } of model.steps(state)) {
      const target = numberOf(to);
      if (target === parents.length) parents.push(index);
      if (!isFault && target !== index) faultFree.targets.push(target);
    }
    faultFree.starts.push(faultFree.targets.length);
    return null;
  };

  for (let index = 0; index < table.size; index++) {
    try {
      const violation = visit(index);
      if (violation !== null) return fail(index, violation);
    } catch (error) {
      return fail(index, { property: "the next steps do not throw", detail: String(error) });
    }
  }
  markAncestors(faultFree, canSettle);
  const stuck = canSettle.indexOf(false);
  if (stuck >= 0) return fail(stuck, model.describeStuck(stateAt(stuck)));
  return { states: table.size, counterexample: null };
}

/** Returns the violation and its numbered steps, or null if there is none. */
export function formatCounterexample({ counterexample }: Exploration): string | null {
  if (counterexample === null) return null;
  const { detail, property, trace } = counterexample;
  return [`${property}: ${detail}`, ...trace.map((label, i) => `${i + 1}. ${label}`)].join("\n");
}
