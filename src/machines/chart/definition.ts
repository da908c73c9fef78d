/** A chart as plain data: its states and transitions, by the names of everything in it. */
import type { AnyStateMachine, AnyStateNode } from "xstate";

export interface ChartState {
  /** A dotted path; of the root its own name. */
  readonly id: string;
  readonly key: string;
  /** null for the root. */
  readonly parent: string | null;
  readonly type: string;
  /** The state that it is entered by; null for one without any inside. */
  readonly initial: string | null;
  readonly entry: readonly string[];
  readonly exit: readonly string[];
  /** Machines that run while it is entered. */
  readonly runs: readonly { readonly id: string; readonly machine: string }[];
}

export interface ChartTransition {
  readonly from: string;
  /** "" for one that needs no event. */
  readonly event: string;
  readonly guard: string | null;
  readonly actions: readonly string[];
  /** null where the state stays as it is. */
  readonly to: string | null;
}

export interface ChartDefinition {
  /** The root first, each state before what is in it. */
  readonly states: readonly ChartState[];
  /** In the order in which they are tried. */
  readonly transitions: readonly ChartTransition[];
}

export const defineChart = (machine: AnyStateMachine): ChartDefinition => ({
  states: [...statesOf(machine.root)].map(describeState),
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
    entry: namesOf(state.config.entry ?? []),
    exit: namesOf(state.config.exit ?? []),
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

/** A transition as the chart declares it, with its states. */
export interface Transition {
  readonly source: AnyStateNode;
  /** An event's type, a delay as `after name`, or "" for one that needs no event. */
  readonly trigger: string;
  /** A guard's name, `else` behind guarded ones of the same trigger, or null. */
  readonly condition: string | null;
  readonly actions: readonly string[];
  /** null where the state stays as it is. */
  readonly target: AnyStateNode | null;
}

/** All states of a chart, the root first, each before what is in it. */
export function* statesOf(node: AnyStateNode): Generator<AnyStateNode> {
  yield node;
  for (const child of Object.values(node.states)) yield* statesOf(child);
}

type Definition = NonNullable<AnyStateNode["always"]>[number];

/** `Map.groupBy` for code that runs in the simulator, because Node 20 lacks it. */
export function groupBy<Item, Key>(
  items: readonly Item[],
  keyOf: (item: Item) => Key,
): ReadonlyMap<Key, readonly Item[]> {
  const groups = new Map<Key, readonly Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    groups.set(key, [...(groups.get(key) ?? []), item]);
  }
  return groups;
}

/** The transitions that `source` itself declares, in the order in which they are tried. */
export function transitionsOf(source: AnyStateNode): readonly Transition[] {
  const delays = groupBy(source.after, ({ delay }) => `after ${delay}`);
  const events = [...source.transitions].filter(([event]) => !event.startsWith("xstate."));
  const tried: [string, readonly Definition[]][] = [
    ["", source.always ?? []],
    ...delays,
    ...events,
  ];
  return tried.flatMap(([trigger, definitions]) =>
    definitions.map((definition, at) => ({
      source,
      trigger,
      condition: nameOf(definition.guard) ?? (at > 0 ? "else" : null),
      actions: namesOf(definition.actions),
      target: definition.target?.[0] ?? null,
    })),
  );
}

export const allTransitions = (machine: AnyStateMachine): readonly Transition[] =>
  [...statesOf(machine.root)].flatMap(transitionsOf);

/** The names in an `entry`, `exit` or `actions` of a configuration. */
export const namesOf = (actions: unknown): readonly string[] =>
  (Array.isArray(actions) ? actions : [actions]).flatMap((action) => nameOf(action) ?? []);

/** All actions and guards are bound by name, which a test checks. */
const nameOf = (named: unknown): string | null => (typeof named === "string" ? named : null);
