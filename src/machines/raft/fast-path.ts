/**
 * The fast path: runs the transitions that `raft.machine.ts` marks with `fastIn` without XState,
 * whose bookkeeping would take longer than the work. The table is derived from the machine, so
 * overridden rules also apply on the fast path.
 */

import type { AnyStateNode } from "xstate";
import { assert } from "../../base/assert";
import { listActionNames, listTransitions, walkStates } from "../chart/definition";
import { isConfigurationPending, isFromMember } from "./context";
import { raftMachine } from "./raft.machine";
import { findRule, type Rule } from "./setup";
import { toMessageEvent } from "./terms";
import type { RaftContext, RaftEvent, RaftUpdate } from "./types";

type Machine = typeof raftMachine;
type TransitionDefinition = NonNullable<AnyStateNode["always"]>[number];

/** An XState snapshot of the Raft machine: its state value and context. */
interface State {
  readonly value: string | { readonly [outer: string]: unknown };
  readonly context: RaftContext;
}

export const isIn = ({ value }: Pick<State, "value">, outer: string, inner: string): boolean =>
  typeof value !== "string" && value[outer] === inner;

interface Step {
  readonly rule: Rule;
  /** The transition re-enters the state, which restarts its timers. */
  readonly reenters: boolean;
}

/** The marked transitions of one state, by event type. */
interface StateSteps {
  readonly outer: string;
  readonly inner: string;
  readonly steps: ReadonlyMap<string, Step>;
}

export class FastPath {
  static readonly #derived = new WeakMap<Machine, FastPath>();
  readonly #states: readonly StateSteps[];
  /**
   * `unwrapMessage` bypasses the rules for incoming messages, so this is false if the machine
   * overrides one of them.
   */
  readonly #canUnwrapMessages: boolean;

  /** Derives the fast path once per machine. Throws if a mark is on an unsuitable transition. */
  static of(machine: Machine): FastPath {
    return FastPath.#derived.getOrInsertComputed(machine, () => new FastPath(machine));
  }

  private constructor(machine: Machine) {
    this.#states = [...markedByState(machine)]
      .filter(([state]) => !listLineage(state).some((node) => overridesRules(machine, node, "")))
      .map(([state, marked]) => collectSteps(machine, state, marked));
    this.#canUnwrapMessages = !overridesRules(machine, machine.root, "received");
  }

  /** Returns the result of a marked transition, or null if the chart must handle the event. */
  step(state: State, event: RaftEvent, timers: { restart(): void }): RaftUpdate | null {
    const { context } = state;
    // Any step could commit the configuration, and then the eventless transitions must be checked.
    if (isConfigurationPending(context)) return null;
    const unwrapped = this.#canUnwrapMessages ? unwrapMessage(context, event) : event;
    const step = this.#stepFor(state, unwrapped);
    if (step === undefined) return null;
    const update = step.rule(context, unwrapped);
    // A raised event may change the state. Rules are pure, so the chart can run this one again.
    if (update.events?.length) return null;
    if (step.reenters) timers.restart();
    return update;
  }

  #stepFor(state: State, event: RaftEvent): Step | undefined {
    for (const { outer, inner, steps } of this.#states) {
      if (isIn(state, outer, inner)) return steps.get(event.type);
    }
    return undefined;
  }
}

/** Unwraps a member's message in the current term. The chart must check all other messages. */
function unwrapMessage(context: RaftContext, event: RaftEvent): RaftEvent {
  if (event.type !== "received" || event.message.term !== context.currentTerm) return event;
  return isFromMember(context, event) ? toMessageEvent(event) : event;
}

/** Groups the marked transitions by the state that their mark names. */
function markedByState(
  machine: Machine,
): ReadonlyMap<AnyStateNode, readonly TransitionDefinition[]> {
  const marked = [...walkStates(machine.root)]
    .flatMap((state): TransitionDefinition[] => [...state.transitions.values()].flat())
    .filter(({ meta }) => meta?.fastIn !== undefined);
  return Map.groupBy(marked, ({ meta }) =>
    machine.getStateNodeById(`${machine.id}.${meta?.fastIn}`),
  );
}

function collectSteps(
  machine: Machine,
  state: AnyStateNode,
  marked: readonly TransitionDefinition[],
): StateSteps {
  const [outer, inner, ...deeper] = state.path;
  const isLeaf = state.type === "atomic" && deeper.length === 0;
  assert(outer !== undefined && inner !== undefined && isLeaf, "fastIn names a role's substate");
  const steps = new Map<string, Step>();
  for (const transition of marked) {
    assertSuitable(state, transition);
    const [name = ""] = listActionNames(transition.actions);
    const rule = findRule(machine.implementations.actions[name], transition.eventType);
    // Leave the transition to XState if its action does not wrap a rule for this event.
    if (rule === null) continue;
    steps.set(transition.eventType, { rule, reenters: transition.target !== undefined });
  }
  return { outer, inner, steps };
}

/** Asserts that calling the transition's rule is all that XState would do in this state. */
function assertSuitable(state: AnyStateNode, transition: TransitionDefinition): void {
  const { actions, eventType, guard, reenter, source, target } = transition;
  const subject = `the fast transition on ${eventType} in ${state.id}`;
  const [first] = listLineage(state).flatMap((node) => node.transitions.get(eventType) ?? []);
  assert(first === transition && guard === undefined, `${subject} must always be selected`);
  assert(actions.length === 1, `${subject} must have exactly one action`);
  if (target === undefined) return;
  const staysInState = target.length === 1 && target[0] === state;
  assert(staysInState && source === state.parent && !reenter, `${subject} must keep the state`);
  const hasActions = listActionNames([state.entry, state.exit].flat()).length > 0;
  const hasOuterTimers = listLineage(source).some(({ after }) => after.length > 0);
  assert(!hasActions && !hasOuterTimers, `${subject} may only restart the state's timers`);
}

/** The state and its ancestors, in the order in which XState searches them for a transition. */
const listLineage = (state: AnyStateNode): readonly AnyStateNode[] =>
  state.parent ? [state, ...listLineage(state.parent)] : [state];

/** Whether the machine replaces a guard or an action of the state's transitions on `trigger`. */
function overridesRules(machine: Machine, state: AnyStateNode, trigger: string): boolean {
  const own = machine.implementations;
  const original = raftMachine.implementations;
  const replacesAction = (name: string) => own.actions[name] !== original.actions[name];
  const replacesGuard = (name: string): boolean => {
    const guard = own.guards[name];
    if (guard !== original.guards[name]) return true;
    // `and` and `or` list their operands.
    return (
      guard !== undefined && "guards" in guard && listActionNames(guard.guards).some(replacesGuard)
    );
  };
  return listTransitions(state)
    .filter((transition) => transition.trigger === trigger)
    .some(
      ({ actions, condition }) => actions.some(replacesAction) || replacesGuard(condition ?? ""),
    );
}
