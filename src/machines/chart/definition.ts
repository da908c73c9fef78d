/** Describes a statechart as plain data, with actions and guards identified by name. */

import type { AnyStateMachine, AnyStateNode } from "xstate";

export interface ChartState {
  /** Dotted path of the state. The root uses its own name. */
  readonly id: string;
  readonly key: string;
  /** null for the root. */
  readonly parent: string | null;
  readonly type: string;
  /** The initial child state, or null if the state has no children. */
  readonly initial: string | null;
  readonly entry: readonly string[];
  readonly exit: readonly string[];
  /** Machines that are invoked while the state is active. */
  readonly runs: readonly { readonly id: string; readonly machine: string }[];
}

export interface ChartTransition {
  readonly from: string;
  /** The event type, or "" for an eventless transition. */
  readonly event: string;
  readonly guard: string | null;
  readonly actions: readonly string[];
  /** The target state, or null if the state does not change. */
  readonly to: string | null;
}

export interface ChartDefinition {
  /** All states, with each parent before its children. */
  readonly states: readonly ChartState[];
  /** All transitions, in evaluation order. */
  readonly transitions: readonly ChartTransition[];
}

export const defineChart = (machine: AnyStateMachine): ChartDefinition => ({
  states: [...walkStates(machine.root)].map(describeState),
  transitions: allTransitions(machine).map(describeTransition),
});

const idOf = (state: AnyStateNode): string => state.path.join(".") || state.key;

function describeState(state: AnyStateNode): ChartState {
  const initial = state.initial?.target?.[0];
  return {
    id: idOf(state),
    key: state.key,
    parent: state.parent ? idOf(state.parent) : null,
    type: state.type,
    initial: initial ? idOf(initial) : null,
    entry: listActionNames(state.config.entry ?? []),
    exit: listActionNames(state.config.exit ?? []),
    runs: state.invoke.map(({ id, src }) => ({
      id,
      machine: typeof src === "string" ? src : "nameless machine",
    })),
  };
}

const describeTransition = (transition: Transition): ChartTransition => ({
  from: idOf(transition.source),
  event: transition.trigger,
  guard: transition.condition,
  actions: transition.actions,
  to: transition.target === null ? null : idOf(transition.target),
});

/** A declared transition with its source and target state nodes. */
export interface Transition {
  readonly source: AnyStateNode;
  /** An event type, `after <delay>`, or "" for an eventless transition. */
  readonly trigger: string;
  /** The guard's name, `else` for the fallback after guarded transitions, or null. */
  readonly condition: string | null;
  readonly actions: readonly string[];
  /** The target state, or null if the state does not change. */
  readonly target: AnyStateNode | null;
}

/** Yields a state and its descendants, with each parent before its children. */
export function* walkStates(node: AnyStateNode): Generator<AnyStateNode> {
  yield node;
  for (const child of Object.values(node.states)) yield* walkStates(child);
}

type Definition = NonNullable<AnyStateNode["always"]>[number];

/** Returns the transitions declared directly on `source`, in evaluation order. */
export function listTransitions(source: AnyStateNode): readonly Transition[] {
  const delays = Map.groupBy(source.after, ({ delay }) => `after ${delay}`);
  const events = [...source.transitions].filter(([event]) => !event.startsWith("xstate."));
  const candidates: [string, readonly Definition[]][] = [
    ["", source.always ?? []],
    ...delays,
    ...events,
  ];
  return candidates.flatMap(([trigger, definitions]) =>
    definitions.map((definition, at) => ({
      source,
      trigger,
      condition: nameOf(definition.guard) ?? (at > 0 ? "else" : null),
      actions: listActionNames(definition.actions),
      target: definition.target?.[0] ?? null,
    })),
  );
}

export const allTransitions = (machine: AnyStateMachine): readonly Transition[] =>
  [...walkStates(machine.root)].flatMap(listTransitions);

/** Returns the action names in an `entry`, `exit` or `actions` property. */
export const listActionNames = (actions: unknown): readonly string[] =>
  (Array.isArray(actions) ? actions : [actions]).flatMap((action) => nameOf(action) ?? []);

/** All actions and guards are bound by name, which a test checks. */
const nameOf = (named: unknown): string | null => (typeof named === "string" ? named : null);
