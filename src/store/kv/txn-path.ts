/**
 * Decodes the path of a transaction, which records the branches that it took. The path has one
 * digit for each transaction that ran, in the order of execution: 1 if its conditions held, and 0
 * if not.
 *
 *     if A then [put x, if B then [put y] else [get y]] else [get x]
 *
 *     A       B       path    steps           nested results
 *     true    true    "11"    put x, put y    [put, [put]]
 *     true    false   "10"    put x, get y    [put, [get]]
 *     false           "0"     get x           [get]
 */
import { AssertionError } from "../../base/assert";
import type { CommandResult, TxnBranch } from "../../model/command";
import type { Operation, OperationResult, Txn } from "../../model/txn";

/** What the store records about a transaction that it has applied. */
export type TxnDecision = Extract<CommandResult, { kind: "txn" }>;

/** An operation that runs, other than a nested transaction. */
export type Step = Exclude<Operation, { op: "txn" }>;

/** Returns which branch the transaction and each of its nested ones took. */
export const parseBranch = (txn: Txn, path: string): TxnBranch => readBranch(txn, digitsOf(path));

/** Returns the operations that ran, in order. */
export const stepsOf = (txn: Txn, path: string): readonly Step[] =>
  flatten(txn, parseBranch(txn, path));

/** Takes one result for each of `stepsOf`, and nests them like the operations. */
export function nestResults(
  txn: Txn,
  path: string,
  stepResults: readonly OperationResult[],
): readonly OperationResult[] {
  return nest(txn, digitsOf(path), stepResults.values()).results;
}

const digitsOf = (path: string): Iterator<string> => path[Symbol.iterator]();

function readBranch({ failure, success }: Txn, digits: Iterator<string>): TxnBranch {
  const succeeded = digits.next().value === "1";
  const inner = (succeeded ? success : failure).filter((operation) => operation.op === "txn");
  return { succeeded, nested: inner.map((txn) => readBranch(txn, digits)) };
}

function flatten({ failure, success }: Txn, { nested, succeeded }: TxnBranch): readonly Step[] {
  const operations = succeeded ? success : failure;
  if (operations.every((operation) => operation.op !== "txn")) return operations;
  const branches = nested.values();
  return operations.flatMap((operation) =>
    operation.op === "txn" ? flatten(operation, take(branches)) : [operation],
  );
}

function nest(
  { failure, success }: Txn,
  digits: Iterator<string>,
  stepResults: Iterator<OperationResult>,
): Extract<OperationResult, { op: "txn" }> {
  const succeeded = take(digits) === "1";
  const results = (succeeded ? success : failure).map((operation) =>
    operation.op === "txn" ? nest(operation, digits, stepResults) : take(stepResults),
  );
  return { op: "txn", succeeded, results };
}

/** Returns the next element, which exists if the decision belongs to the transaction. */
export function take<Element>(elements: Iterator<Element>): Element {
  const next = elements.next();
  if (next.done) throw new AssertionError("the stored path matches the transaction");
  return next.value;
}
