/**
 * Checks revisions across all keys. The store's revision increases by one per mutation or
 * transaction, so it totally orders all writes. Each response must be valid at or after the
 * highest revision observed on any key before its request began. One sweep in invocation
 * order assigns each operation the lowest such revision, in O(n log n).
 */
import {
  describeOperation,
  mutationRevision,
  type Operation,
  type OperationOutcome,
} from "./history";

/** One key's mutations with known revisions, in ascending order. */
interface KnownKey {
  readonly mutations: Mutation[];
  /** Whether a delete may have taken effect at an unknown revision. */
  hasDeleteAtUnknownRevision: boolean;
}
interface Mutation {
  readonly operation: Operation;
  readonly revision: number;
}

/** The revisions that a response reports. Missing ones are null. */
interface ReportedRevisions {
  /** The key's revision, or 0 if it was absent. */
  readonly modRevision: number | null;
  /** The store's revision. */
  readonly revision: number | null;
}

/** Returns a description of the first violation, or null. */
export function revisionOrderViolation(history: readonly Operation[]): string | null {
  const completed = history.filter(({ outcome }) => outcome.kind === "ok");
  const keys = knownKeys(history);
  const byReturn = completed.toSorted((a, b) => a.returnedAt - b.returnedAt);
  const positions = new Map<Operation, number>();
  let highestObserved: Mutation | null = null;
  let returned = 0;
  for (const operation of completed.toSorted((a, b) => a.invokedAt - b.invokedAt)) {
    for (let earlier = byReturn[returned]; earlier !== undefined; earlier = byReturn[++returned]) {
      if (earlier.returnedAt >= operation.invokedAt) break;
      const revision = positions.get(earlier) ?? 0;
      if (revision > (highestObserved?.revision ?? 0))
        highestObserved = { operation: earlier, revision };
    }
    const position = lowestValidRevision(operation, highestObserved, keys.get(operation.key));
    if (typeof position === "string") return position;
    positions.set(operation, position);
  }
  return findDuplicateRevision(completed);
}

function knownKeys(history: readonly Operation[]): Map<string, KnownKey> {
  const keys = new Map<string, KnownKey>();
  for (const operation of history) {
    const { call, key, outcome } = operation;
    const known = keys.get(key) ?? { mutations: [], hasDeleteAtUnknownRevision: false };
    keys.set(key, known);
    const revision = mutationRevision(operation);
    if (revision !== null) known.mutations.push({ operation, revision });
    else if (call.kind === "delete" && mayHaveDeleted(outcome))
      known.hasDeleteAtUnknownRevision = true;
  }
  for (const { mutations } of keys.values()) mutations.sort((a, b) => a.revision - b.revision);
  return keys;
}

const mayHaveDeleted = (outcome: OperationOutcome): boolean =>
  outcome.kind === "ok"
    ? outcome.answer.kind === "deleted" && outcome.answer.deleted
    : outcome.kind === "unknown";

/** Returns the lowest revision at which the response is valid, or an explanation if none is. */
function lowestValidRevision(
  operation: Operation,
  highestObserved: Mutation | null,
  known: KnownKey | undefined,
): number | string {
  const lowerBound = highestObserved?.revision ?? 0;
  const writeRevision = mutationRevision(operation);
  const { modRevision, revision } = reportedRevisions(operation);
  const reported = writeRevision ?? revision;
  if (
    highestObserved !== null &&
    reported !== null &&
    reported < lowerBound + (writeRevision === null ? 0 : 1)
  ) {
    return explain(
      `revision ${reported} came after revision ${lowerBound}`,
      highestObserved.operation,
      operation,
    );
  }
  if (writeRevision !== null) return writeRevision;
  const at = revision ?? Math.max(lowerBound, modRevision ?? 0);
  if (known === undefined || modRevision === null) return at;
  const { hasDeleteAtUnknownRevision, mutations } = known;
  if (modRevision > 0) {
    const next = mutations[countUpTo(mutations, modRevision)];
    if (next === undefined || next.revision > at) return at;
    return explain(`the key had changed by revision ${at}`, next.operation, operation);
  }
  const later = countUpTo(mutations, at);
  const last = mutations[later - 1];
  if (last === undefined || hasDeleteAtUnknownRevision || isDelete(last)) return at;
  const nextDelete = revision === null ? mutations.slice(later).find(isDelete) : undefined;
  return (
    nextDelete?.revision ?? explain(`the key existed at revision ${at}`, last.operation, operation)
  );
}

function reportedRevisions({ outcome }: Operation): ReportedRevisions {
  const answer = outcome.kind === "ok" ? outcome.answer : null;
  const revision = answer !== null && "revision" in answer ? (answer.revision ?? null) : null;
  const isAbsent = answer?.kind === "absent" || (answer?.kind === "deleted" && !answer.deleted);
  if (isAbsent) return { modRevision: 0, revision };
  const isSeen = answer !== null && "modRevision" in answer;
  return { modRevision: isSeen ? answer.modRevision : null, revision };
}

const isDelete = ({ operation }: Mutation): boolean => operation.call.kind === "delete";

/** Counts the mutations at or below `revision`. */
function countUpTo(mutations: readonly Mutation[], revision: number): number {
  let low = 0;
  for (let high = mutations.length; low < high;) {
    const middle = (low + high) >> 1;
    if ((mutations[middle]?.revision ?? 0) <= revision) low = middle + 1;
    else high = middle;
  }
  return low;
}

function findDuplicateRevision(completed: readonly Operation[]): string | null {
  const writers = new Map<number, Operation>();
  for (const operation of completed) {
    const revision = mutationRevision(operation);
    if (revision === null) continue;
    const other = writers.get(revision);
    if (other !== undefined && (other.txn === undefined || other.txn.id !== operation.txn?.id)) {
      return explain(`two writes have revision ${revision}`, other, operation);
    }
    writers.set(revision, operation);
  }
  return null;
}

const explain = (what: string, ...operations: readonly Operation[]): string =>
  [what, ...operations.map((one) => `  ${one.key} ${describeOperation(one)}`)].join("\n");
