/** The sequential specification of one key, against which histories are checked. */

import type { Condition } from "../../../src/simulation/cluster/write-call";
import type { Answer, Call, Operation } from "./history";

/** The state of one key between two operations. */
export interface KeyState {
  /** Null if the key is absent. */
  readonly value: string | null;
  /** The revision of the last mutation whose revision is known, or 0. */
  readonly revision: number;
  /** False after a mutation with an unknown revision. The real one is then above `revision`. */
  readonly exact: boolean;
  /** True after an unacknowledged mutation, until a response reveals its effect. */
  readonly unseen: boolean;
}

export const ABSENT_KEY: KeyState = { value: null, revision: 0, exact: true, unseen: false };

/**
 * Returns the state after `operation`, `state` itself if nothing changes, or null if the operation
 * or its response is impossible in this state.
 *
 * An operation with an unknown outcome is accepted only if it has an effect. Otherwise it can be
 * omitted from the order.
 */
export function stepKey(state: KeyState, { call, outcome }: Operation): KeyState | null {
  switch (outcome.kind) {
    case "ok":
      return stepAnswered(state, call, outcome.answer);
    case "unknown":
      return stepUnanswered(state, call);
    case "failed":
      return null;
  }
}

function stepAnswered(state: KeyState, call: Call, answer: Answer): KeyState | null {
  switch (answer.kind) {
    case "value":
      return state.value === answer.value ? seenAt(state, answer.modRevision) : null;
    case "absent":
      return state.value === null ? seen(state) : null;
    case "preconditionFailed":
      return call.kind === "get" ? null : assumeConditionFailed(state, call.condition, answer);
    case "set":
      if (call.kind !== "set") return null;
      // A mutation that is overwritten before it is observed can be omitted from the order.
      if (call.condition === null && state.unseen) return null;
      return applyMutation(assumeCondition(state, call.condition), call.value, answer.revision);
    case "deleted":
      if (call.kind !== "delete") return null;
      return applyDelete(assumeCondition(state, call.condition), answer);
  }
}

/** Tries only effects that could still be observed, and never overwrites an unobserved one. */
function stepUnanswered(state: KeyState, call: Call): KeyState | null {
  if (call.kind === "get") return null;
  if (state.unseen && call.condition === null) return null;
  const before = assumeCondition(state, call.condition);
  if (call.kind === "set") return unseen(applyMutation(before, call.value, null));
  return before?.value === null ? null : unseen(applyMutation(before, null, null));
}

function applyDelete(
  state: KeyState | null,
  answer: Extract<Answer, { kind: "deleted" }>,
): KeyState | null {
  if (state === null || answer.deleted !== (state.value !== null)) return null;
  if (answer.deleted) return applyMutation(state, null, answer.revision);
  const isPast = answer.revision !== null && answer.revision < state.revision;
  return isPast ? null : seen(state);
}

/** Returns the state refined by assuming that the condition holds, or null if it cannot. */
function assumeCondition(state: KeyState, condition: Condition | null): KeyState | null {
  if (condition === null) return state;
  if (condition.kind === "keyIsAbsent") return state.value === null ? seen(state) : null;
  return state.value === null ? null : seenAt(state, condition.revision);
}

/**
 * Returns the state refined by a failed condition, or null if that contradicts the state. If
 * neither the response nor the state has the key's revision, the failure is accepted.
 */
function assumeConditionFailed(
  state: KeyState,
  condition: Condition | null,
  { modRevision }: Extract<Answer, { kind: "preconditionFailed" }>,
): KeyState | null {
  if (condition === null) return null;
  if (state.value === null) {
    const isTrue = modRevision === null || modRevision === 0;
    return condition.kind === "revisionIs" && isTrue ? seen(state) : null;
  }
  if (condition.kind === "revisionIs") {
    const met = modRevision ?? (state.exact ? state.revision : null);
    if (met === condition.revision) return null;
  }
  return seenAt(state, modRevision);
}

function applyMutation(
  before: KeyState | null,
  value: string | null,
  revision: number | null,
): KeyState | null {
  if (before === null) return null;
  if (revision === null) return { value, revision: before.revision, exact: false, unseen: false };
  if (revision <= before.revision) return null;
  return { value, revision, exact: true, unseen: false };
}

const seen = (state: KeyState): KeyState => (state.unseen ? { ...state, unseen: false } : state);

const unseen = (state: KeyState | null): KeyState | null =>
  state === null ? null : { ...state, unseen: true };

/** Returns the state refined by an observed `modRevision`, or null if it is impossible. */
function seenAt(state: KeyState, modRevision: number | null): KeyState | null {
  if (modRevision === null) return seen(state);
  if (state.exact) return state.revision === modRevision ? seen(state) : null;
  if (modRevision <= state.revision) return null;
  return { ...state, revision: modRevision, exact: true, unseen: false };
}
