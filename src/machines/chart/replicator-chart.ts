/**
 * The replicator is a transition table. This XState version of it exists only for diagrams.
 *
 * The table is flat, and the chart nests its states. A row that all children of a state share is
 * declared once, on the parent:
 *
 *     table                                   chart
 *     "probe.idle":    { a: rowA, b: rowB }   probe: { on: { a }, initial: "idle", states: {
 *     "probe.waiting": { a: rowA, b: rowC }     idle: { on: { b } }, waiting: { on: { b } } } }
 *     replicate:       { a: rowD }            replicate: { on: { a } }
 */
import { createMachine } from "xstate";
import { type Transition, transitions } from "../raft/replicator";

/** The alternative transitions for one event in one state. */
type Row = readonly Transition<never>[];
type RowsByEvent = Readonly<Record<string, Row>>;

/** A state of the table, such as "probe.idle". */
interface Leaf {
  readonly parent: string;
  /** Undefined if the state is not nested. */
  readonly child: string | undefined;
  readonly rows: RowsByEvent;
}

const toTransitionConfig = (row: Row) =>
  row.length === 0
    ? {}
    : row.map(({ do: rules = [], if: condition, to }) => ({
        ...(condition && { guard: condition.name }),
        ...(to && { target: `#replicator.${to}` }),
        actions: rules.map(({ name }) => name),
      }));

/** Builds the `on` property of a state from the rows of the selected events. */
function buildHandlers(rows: RowsByEvent, isSelected: (event: string) => boolean) {
  const selected = Object.entries(rows).filter(([event]) => isSelected(event));
  return Object.fromEntries(selected.map(([event, row]) => [event, toTransitionConfig(row)]));
}

function buildParentState(leaves: readonly Leaf[]) {
  const firstRows = leaves[0]?.rows ?? {};
  const isShared = (event: string) => leaves.every(({ rows }) => rows[event] === firstRows[event]);
  const isOwn = (event: string) => !isShared(event);
  const children = leaves.flatMap(({ child, rows }) =>
    child === undefined ? [] : [[child, { on: buildHandlers(rows, isOwn) }] as const],
  );
  return {
    on: buildHandlers(firstRows, isShared),
    initial: leaves[0]?.child,
    states: Object.fromEntries(children),
  };
}

function toLeaf([path, rows]: readonly [string, RowsByEvent]): Leaf {
  const [parent = path, child] = path.split(".");
  return { parent, child, rows };
}

const leavesByParent = Map.groupBy(Object.entries(transitions).map(toLeaf), ({ parent }) => parent);

export const replicatorChart = createMachine({
  id: "replicator",
  initial: "probe",
  states: Object.fromEntries(
    [...leavesByParent].map(([parent, leaves]) => [parent, buildParentState(leaves)]),
  ),
});
