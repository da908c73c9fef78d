/**
 * Checks that a history is linearizable: some order of all operations, each placed between its
 * invocation and its response, must explain every response.
 *
 * A store of independent keys is linearizable if and only if each key is (Herlihy and Wing 1990,
 * locality), so keys are searched separately. The store's revision, which also orders transactions,
 * is checked across all keys. A search that runs out of steps yields `unknown`, never a pass.
 */
import { describeOperation, mutationRevision, type Operation } from "./history";
import type { KeyState } from "./key-model";
import { type HasGap, type SearchResult, type StuckOperation, searchOrder } from "./key-search";
import { revisionOrderViolation } from "./revision-order";
import { inferFromReads, inferFromTxns } from "./unanswered";

export interface CheckOptions {
  /** Maximum placements in each of the two searches per key before the result is `unknown`. */
  readonly stepsPerKeyMax: number;
}

export const CHECK_DEFAULTS: CheckOptions = { stepsPerKeyMax: 2_000_000 };

export type LinearizabilityResult =
  | { readonly kind: "linearizable"; readonly steps: number }
  | {
      readonly kind: "violation";
      readonly steps: number;
      /** Null if the violation involves the revisions of several keys. */
      readonly key: string | null;
      readonly explanation: string;
    }
  | {
      readonly kind: "unknown";
      readonly steps: number;
      /** The keys whose search ran out of steps. */
      readonly keys: readonly string[];
    };

/** Number of operations shown before a violation. */
const SHOWN_BEFORE = 10;

/** Checks a whole history. A violation takes precedence over an exhausted search. */
export function checkLinearizability(
  recorded: readonly Operation[],
  options: CheckOptions = CHECK_DEFAULTS,
): LinearizabilityResult {
  const history = inferFromTxns([...byKey(recorded).values()].flatMap(inferFromReads));
  const hasGap = findRevisionGaps(history);
  let steps = 0;
  const exhausted: string[] = [];
  for (const [key, operations] of byKey(history)) {
    const result = searchOrder(operations, options.stepsPerKeyMax);
    steps += result.steps;
    if (result.kind === "exhausted") {
      // Retry with unanswered mutations only at gaps in the revisions, a much smaller search.
      const guided = searchOrder(operations, options.stepsPerKeyMax, hasGap);
      steps += guided.steps;
      if (guided.kind !== "found") exhausted.push(key);
    }
    if (result.kind === "impossible") {
      return { kind: "violation", steps, key, explanation: explain(key, result) };
    }
  }
  const contradiction = revisionOrderViolation(history);
  if (contradiction !== null) {
    return { kind: "violation", steps, key: null, explanation: contradiction };
  }
  if (exhausted.length > 0) return { kind: "unknown", steps, keys: exhausted };
  return { kind: "linearizable", steps };
}

/** Revisions are consecutive, so one that no response reports belongs to an unanswered write. */
function findRevisionGaps(history: readonly Operation[]): HasGap {
  const reported = [...new Set(history.map(mutationRevision))]
    .filter((revision) => revision !== null)
    .sort((one, other) => one - other);
  /** Counts the reported revisions below `revision`. */
  const countBelow = (revision: number): number => {
    let low = 0;
    for (let high = reported.length; low < high;) {
      const middle = (low + high) >> 1;
      if ((reported[middle] ?? 0) < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  return (after, before) => before - after - 1 > countBelow(before) - countBelow(after + 1);
}

/** Groups operations by key, omitting failed operations and unanswered reads. */
function byKey(history: readonly Operation[]): Map<string, Operation[]> {
  const keys = new Map<string, Operation[]>();
  for (const operation of history) {
    const { outcome, call, key } = operation;
    if (outcome.kind === "failed") continue;
    if (outcome.kind === "unknown" && call.kind === "get") continue;
    const operations = keys.get(key);
    if (operations === undefined) keys.set(key, [operation]);
    else operations.push(operation);
  }
  return keys;
}

function explain(key: string, result: Extract<SearchResult, { kind: "impossible" }>): string {
  const { placed, state, stuck } = result;
  const shown = placed.slice(-SHOWN_BEFORE);
  return [
    `key ${JSON.stringify(key)} is not linearizable`,
    `the longest valid order has ${placed.length} operations; the last ${shown.length}:`,
    ...shown.map((operation) => `  ${describeOperation(operation)}`),
    `the key then ${describeState(state)}; one of these must come next, but none is valid:`,
    ...stuck.flatMap(describeStuck),
  ].join("\n");
}

function describeStuck({ operation, waitsFor }: StuckOperation): readonly string[] {
  const line = `  ${describeOperation(operation)}`;
  if (waitsFor === null) return [line];
  return [`${line}, but not before`, `    ${describeOperation(waitsFor)}`];
}

function describeState({ value, revision, exact }: KeyState): string {
  const when = exact ? `revision ${revision}` : `a revision above ${revision}`;
  return value === null ? `is absent, since ${when}` : `holds ${value} of ${when}`;
}
