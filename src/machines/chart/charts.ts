/** Registry of all statecharts, by name. */
import { type AnyStateMachine, createMachine } from "xstate";
import { enrollmentMachine } from "../enrollment/enrollment.machine";
import { acceptanceMachine } from "../links/acceptance.machine";
import { connectionMachine } from "../links/connection.machine";
import { raftMachine } from "../raft/raft.machine";
import { type Transition, transitions } from "../raft/replicator";
import { snapshotterMachine } from "../snapshots/snapshotter.machine";

type Row = readonly Transition<never>[];
type Leaf = readonly [state: string, events: Readonly<Record<string, Row>>];

const leaves: readonly Leaf[] = Object.entries(transitions);

const toTransitionConfig = (row: Row) =>
  row.length === 0
    ? {}
    : row.map(({ do: rules = [], if: condition, to }) => ({
        ...(condition && { guard: condition.name }),
        ...(to && { target: `#replicator.${to}` }),
        actions: rules.map(({ name }) => name),
      }));

/**
 * Builds a parent state. Transitions that all its children share are declared once, on the parent.
 */
function buildParentState([first, ...others]: readonly Leaf[]) {
  const isShared = ([event, row]: readonly [string, Row]) =>
    others.every(([, events]) => events[event] === row);
  const on = (events: readonly (readonly [string, Row])[]) =>
    Object.fromEntries(events.map(([event, row]) => [event, toTransitionConfig(row)]));
  const shared = Object.entries(first?.[1] ?? {}).filter(isShared);
  const states = [first, ...others].flatMap((leaf) => {
    const [path = "", events = {}] = leaf ?? [];
    const own = Object.entries(events).filter(([event]) => !shared.some(([one]) => one === event));
    return path.includes(".") ? [[path.split(".")[1], { on: on(own) }] as const] : [];
  });
  return { on: on(shared), initial: states[0]?.[0], states: Object.fromEntries(states) };
}

const parentStates = [...Map.groupBy(leaves, ([path]) => path.split(".")[0] ?? path)];

/** The replicator is a transition table. This XState version of it exists only for diagrams. */
const replicatorChart = createMachine({
  id: "replicator",
  initial: "probe",
  states: Object.fromEntries(
    parentStates.map(([name, children]) => [name, buildParentState(children)]),
  ),
});

export const charts: Readonly<Record<string, AnyStateMachine>> = {
  raft: raftMachine,
  replicator: replicatorChart,
  compaction: snapshotterMachine,
  connection: connectionMachine,
  acceptance: acceptanceMachine,
  enrollment: enrollmentMachine,
};
