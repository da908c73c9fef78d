/**
 * Infers the outcomes of unanswered writes before the search. Each can take effect at any time
 * after its invocation, or never, so each would otherwise double the search space.
 */
import { mutationRevision, type Operation } from "./history";

export const isAnswered = ({ outcome }: Operation): boolean => outcome.kind === "ok";

/**
 * Resolves each unanswered set of one key whose value was read. It took effect at the revision that
 * the reader saw, before the read returned. Values that several sets wrote are skipped.
 */
export function inferFromReads(operations: readonly Operation[]): readonly Operation[] {
  const writers = new Map<string, number>();
  const readers = new Map<string, Operation>();
  for (const operation of operations) {
    const { call } = operation;
    if (call.kind === "set") writers.set(call.value, (writers.get(call.value) ?? 0) + 1);
    const value = valueRead(operation);
    if (value === null) continue;
    const first = readers.get(value);
    if (first === undefined || operation.returnedAt < first.returnedAt) {
      readers.set(value, operation);
    }
  }
  return operations.map((operation) => {
    const { call, outcome } = operation;
    if (outcome.kind !== "unknown" || call.kind !== "set") return operation;
    const reader = readers.get(call.value);
    if (reader === undefined || writers.get(call.value) !== 1) return operation;
    return reader.returnedAt < operation.invokedAt ? operation : answeredBy(reader, operation);
  });
}

/** Resolves the unanswered sets of a transaction if another of its writes has a known revision. */
export function inferFromTxns(operations: readonly Operation[]): readonly Operation[] {
  const txnBranchKey = ({ txn }: Operation) => txn && `${txn.id} ${txn.branch}`;
  const known = new Map<string | undefined, Operation>();
  for (const operation of operations) {
    if (mutationRevision(operation) !== null) known.set(txnBranchKey(operation), operation);
  }
  return operations.map((operation) => {
    const sibling = operation.txn && known.get(txnBranchKey(operation));
    const isOpen = operation.outcome.kind === "unknown" && operation.call.kind === "set";
    if (sibling === undefined || !isOpen) return operation;
    const answer = { kind: "set", revision: mutationRevision(sibling) } as const;
    return { ...operation, returnedAt: sibling.returnedAt, outcome: { kind: "ok", answer } };
  });
}

function answeredBy(reader: Operation, operation: Operation): Operation {
  const { outcome, returnedAt } = reader;
  const isValue = outcome.kind === "ok" && outcome.answer.kind === "value";
  const revision = isValue ? outcome.answer.modRevision : null;
  return {
    ...operation,
    client: `${operation.client} (unanswered, but read by ${reader.client})`,
    returnedAt,
    outcome: { kind: "ok", answer: { kind: "set", revision } },
  };
}

/**
 * Groups unanswered operations that have the same condition and effect, and so are interchangeable.
 * Values that were never read count as equal. Each group keeps its order.
 */
export function groupUnanswered(operations: readonly Operation[]): readonly Operation[][] {
  const read = new Set(operations.map(valueRead));
  const groups = new Map<string, Operation[]>();
  for (const operation of operations) {
    const { call } = operation;
    if (isAnswered(operation) || call.kind === "get") continue;
    const value = call.kind === "set" && read.has(call.value) ? call.value : null;
    const groupKey = JSON.stringify([call.kind, call.condition, value]);
    const group = groups.get(groupKey);
    if (group === undefined) groups.set(groupKey, [operation]);
    else group.push(operation);
  }
  return [...groups.values()];
}

function valueRead({ outcome }: Operation): string | null {
  if (outcome.kind !== "ok" || outcome.answer.kind !== "value") return null;
  return outcome.answer.value;
}
