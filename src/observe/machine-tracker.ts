/** Tracks one state machine and records its state changes. */

import type { Cause } from "../actors/runtime/machine-watch";
import type { Explanation } from "../model/causes";
import type { Transition } from "./transitions";

/** An XState state value: a state name, or an object of nested states. */
type StateValue = string | { readonly [state: string]: StateValue | undefined };

/** The state and context of a machine after a step. */
export interface MachineState<Context> {
  readonly value: StateValue;
  readonly context: Context;
}

/** A step that changed the state. */
export interface StateChange<Context, Event> {
  /** The last recorded state, or null if the machine has just started. */
  readonly from: string | null;
  readonly to: string;
  readonly cause: Cause<Event>;
  /** The context before the step, or null if the machine has just started. */
  readonly before: Context | null;
  readonly after: Context;
  /** Time spent in `from`. */
  readonly timeInStateMs: number;
}

export type JsonFields = Readonly<Record<string, unknown>>;

/** Pure functions that describe the transitions of one kind of machine. */
export interface MachineDescriber<Context, Event> {
  /** Returns the name that the statechart uses for the triggering event. */
  event(change: StateChange<Context, Event>): string;
  /** Returns the cause, or only a sentence in Raft terminology, without a final period. */
  reason(change: StateChange<Context, Event>): Explanation | string;
  /** Returns the log index that the transition concerns, if any. */
  index(context: Context): number | null;
  /** Returns the fields of the context that `/v1/inspect` shows. */
  facts(context: Context): JsonFields;
  /** Maps a state path to a coarser one, to hide uninteresting substates. */
  displayPath?(path: string): string;
  /** Whether to record the change. `recorded` is the context at the last recorded transition. */
  shouldRecord?(change: StateChange<Context, Event>, recorded: Context): boolean;
}

/** The fields of a transition that a tracker supplies. The recorder adds the rest. */
export type TransitionFields = Pick<Transition, "machine" | "from" | "event" | "to" | "index"> &
  Explanation;

interface TrackOptions<Context, Event> {
  readonly machine: string;
  /** The name of the machine's statechart, or null if it has none. */
  readonly chart: string | null;
  readonly describer: MachineDescriber<Context, Event>;
  nowMs(): number;
  /** Returns null if the machine flaps. */
  record(fields: TransitionFields): Transition | null;
}

export class MachineTracker<Context, Event> {
  readonly #options: TrackOptions<Context, Event>;
  #state: MachineState<Context> | null = null;
  /** Path of the current state. */
  #path = "";
  #sinceMs = 0;
  /** The last significant change and the context after it. `seq` is null while it flaps. */
  #last: { readonly to: string; readonly seq: number | null; readonly context: Context } | null =
    null;

  constructor(options: TrackOptions<Context, Event>) {
    this.#options = options;
  }

  get state(): MachineState<Context> | null {
    return this.#state;
  }
  get path(): string {
    return this.#path;
  }
  /** Time spent in the current state. */
  get inStateMs(): number {
    return this.#options.nowMs() - this.#sinceMs;
  }

  /**
   * Records and returns a transition if the step caused a significant state change. `isChanged`
   * forces a record, for machines that can change without leaving their state.
   */
  observe(state: MachineState<Context>, cause: Cause<Event>, isChanged = false): Transition | null {
    const before = this.#state;
    this.#state = state;
    if (!isChanged && before !== null && isSameValue(before.value, state.value)) return null;
    const { machine, nowMs, record, describer } = this.#options;
    const path = statePath(state.value);
    const to = describer.displayPath?.(path) ?? path;
    if (!isChanged && to === this.#path) return null;
    const [last, after] = [this.#last, state.context];
    const from = last?.to ?? null;
    const timeInStateMs = this.inStateMs;
    const change = { from, to, cause, before: before?.context ?? null, after, timeInStateMs };
    this.#path = to;
    this.#sinceMs = nowMs();
    if (!isChanged && last !== null && describer.shouldRecord?.(change, last.context) === false)
      return null;
    const [event, index, reason] = [
      describer.event(change),
      describer.index(after),
      describer.reason(change),
    ];
    const explanation = typeof reason === "string" ? { cause: null, reason } : reason;
    const transition = record({ machine, from, event, to, index, ...explanation });
    this.#last = { to, seq: transition?.seq ?? null, context: after };
    return transition;
  }

  /** Records that the machine has stopped. */
  end(event: string, reason: string): void {
    const from = this.#last?.to ?? null;
    const { machine, record, describer } = this.#options;
    const index = this.#state && describer.index(this.#state.context);
    if (from !== null) record({ machine, from, event, to: null, index, cause: null, reason });
  }

  describe(): JsonFields {
    const { chart, machine, describer } = this.#options;
    const last = this.#last;
    return {
      machine,
      chart,
      state: this.#path,
      in_state_ms: Math.round(this.inStateMs),
      seq: last?.to === this.#path ? last.seq : null,
      context: this.#state === null ? {} : describer.facts(this.#state.context),
    };
  }
}

/** Called after every step of every machine, so it allocates nothing. */
function isSameValue(a: StateValue, b: StateValue): boolean {
  if (a === b) return true;
  if (typeof a === "string" || typeof b === "string") return false;
  for (const state in a) {
    const inA = a[state];
    const inB = b[state];
    if (inA === undefined || inB === undefined || !isSameValue(inA, inB)) return false;
  }
  return true;
}

/** Converts `{ open: { a: "b" } }` to `open.a.b`. Parallel regions are joined with spaces. */
function statePath(value: StateValue): string {
  if (typeof value === "string") return value;
  return Object.entries(value)
    .map(([state, inside = {}]) => [state, statePath(inside)].filter(Boolean).join("."))
    .join(" ");
}

/** The outermost state of a path. */
export const outermost = (path: string): string => path.split(".", 1)[0] ?? path;
