/**
 * A reference linearizability check that tries every order of a few operations. A transaction
 * counts as one operation. An unreported revision can take any value between its neighbors.
 */

import type { Condition } from "../../../src/simulation/cluster/write-call";
import type { Answer, Call, Operation } from "./history";

interface Present {
  readonly value: string;
  readonly modRevision: number;
}
interface State {
  readonly items: Readonly<Record<string, Present | null>>;
  /** The revision of the last mutation. */
  readonly revision: number;
}

export function isLinearizable(operations: readonly Operation[]): boolean {
  const reported = new Set(operations.flatMap(revisionsIn));
  const search = (left: readonly (readonly Operation[])[], state: State): boolean => {
    if (left.flat().every(({ outcome }) => outcome.kind !== "ok")) return true;
    const answeredAt = Math.min(...left.flat().map(({ returnedAt }) => returnedAt));
    const next = left.filter((group) => group.every(({ invokedAt }) => invokedAt <= answeredAt));
    return next.some((group) => {
      const rest = left.filter((other) => other !== group);
      return after(group, state, reported).some((then) => search(rest, then));
    });
  };
  const byTxn = Map.groupBy(operations, ({ id, txn }) => (txn ? `txn ${txn.id}` : id));
  return search([...byTxn.values()], { items: {}, revision: 0 });
}

/** Returns every state that these simultaneous operations can produce, given their responses. */
function after(group: readonly Operation[], state: State, reported: ReadonlySet<number>): State[] {
  const between = [...reported, state.revision + 1e-3].filter((one) => one > state.revision);
  return between.flatMap((revision) => {
    let then = state;
    for (const { call, key, outcome } of group) {
      const present = then.items[key] ?? null;
      const [answer, item] = run(call, { present, before: state.revision, revision });
      if (outcome.kind === "failed") return [];
      if (outcome.kind === "ok" && !fits(outcome.answer, answer)) return [];
      if (item !== present) then = { items: { ...then.items, [key]: item }, revision };
    }
    return [then];
  });
}

/** Returns the response and the key's resulting state. */
function run(
  call: Call,
  at: { readonly present: Present | null; readonly before: number; readonly revision: number },
): [Answer, Present | null] {
  const { before, present, revision } = at;
  if (call.kind === "get") {
    if (present === null) return [{ kind: "absent", revision: before }, null];
    return [{ kind: "value", ...present, revision: before }, present];
  }
  if (!holds(call.condition, present)) {
    const modRevision = present?.modRevision ?? 0;
    return [{ kind: "preconditionFailed", modRevision, revision: null }, present];
  }
  if (call.kind === "set") {
    return [
      { kind: "set", revision },
      { value: call.value, modRevision: revision },
    ];
  }
  if (present === null) return [{ kind: "deleted", deleted: false, revision: null }, null];
  return [{ kind: "deleted", deleted: true, revision }, null];
}

function holds(condition: Condition | null, present: Present | null): boolean {
  if (condition === null) return true;
  if (condition.kind === "keyIsAbsent") return present === null;
  return present?.modRevision === condition.revision;
}

/** Whether the fields that the client received match the expected response. */
function fits(reported: Answer, actual: Answer): boolean {
  const facts: Readonly<Record<string, unknown>> = { ...actual };
  return Object.entries(reported).every(
    ([name, fact]) => fact === null || facts[name] === null || facts[name] === fact,
  );
}

function revisionsIn({ call, outcome }: Operation): number[] {
  const revisions: number[] = [];
  const note = (revision: number | null) => revision !== null && revisions.push(revision);
  if (call.kind !== "get" && call.condition?.kind === "revisionIs") note(call.condition.revision);
  if (outcome.kind !== "ok") return revisions;
  if ("revision" in outcome.answer) note(outcome.answer.revision ?? null);
  if ("modRevision" in outcome.answer) note(outcome.answer.modRevision);
  return revisions;
}
