/** An independent model of the limits on a request, written from `docs/reference/limits.md`. */
import type { JobOperation } from "../../../src/model/job-operations";
import type { RequestLimits } from "../../../src/model/request-limits";
import type { KeySpan, Operation, Txn } from "../../../src/model/txn";
import { isOnJob } from "./job-model";
import { bytesOf, textOf } from "./txn-model";

/** A key of up to this size does not count toward a write of only that key. */
const SHORT_KEY_BYTES = 1024;

/** By how much a request exceeds each limit. It is zero at the limit, and negative below it. */
export interface Excess {
  readonly bytes: number;
  /** Of conditions, or of operations in one branch. */
  readonly operations: number;
}

export function excessOf(txn: Txn, limits: RequestLimits): Excess {
  const counts = [conditionsOf(txn), operationsOf(txn.success), operationsOf(txn.failure)];
  return {
    bytes: requestBytesOf(txn) - limits.requestBytesMax,
    operations: Math.max(...counts) - limits.txnOperationsMax,
  };
}

/** etcd's own rule: a nested transaction gets only what its parent's longest list leaves. */
export function exceedsEtcdNesting(txn: Txn, operationsMax: number): boolean {
  const left =
    operationsMax - Math.max(txn.compares.length, txn.success.length, txn.failure.length);
  return left < 0 || nestedIn(txn).some((inner) => exceedsEtcdNesting(inner, left));
}

function requestBytesOf(txn: Txn): number {
  const [first, ...others] = [...txn.success, ...txn.failure];
  const isLone = first !== undefined && others.length === 0 && txn.compares.length === 0;
  if (!isLone) return totalBytesOf(txn);
  const keyBytes = isOnJob(first) ? jobNameBytes(first) : first.op === "put" ? first.key.length : 0;
  return totalBytesOf(txn) - (keyBytes <= SHORT_KEY_BYTES ? keyBytes : 0);
}

/** A job is named by its queue, a slash and its ID. */
const jobNameBytes = (step: JobOperation): number =>
  `${step.queue}/${step.op === "claimJobs" ? "" : step.id}`.length;

const totalBytesOf = ({ compares, failure, success }: Txn): number =>
  sum(
    compares,
    (one) => spanBytes(one) + (one.operand instanceof Uint8Array ? one.operand.length : 0),
  ) +
  sum([...success, ...failure], (step) => {
    if (step.op === "txn") return totalBytesOf(step);
    const value = step.op === "put" || step.op === "addJob" ? step.value : null;
    const keyBytes = isOnJob(step) ? jobNameBytes(step) : spanBytes({ end: null, ...step });
    return keyBytes + (value === null ? 0 : bytesOf(textOf(value)));
  });

const spanBytes = ({ end, key }: KeySpan): number => key.length + (end?.length ?? 0);

const conditionsOf = (txn: Txn): number => txn.compares.length + sum(nestedIn(txn), conditionsOf);

const operationsOf = (branch: readonly Operation[]): number =>
  sum(
    branch,
    (step) => 1 + (step.op === "txn" ? operationsOf([...step.success, ...step.failure]) : 0),
  );

const nestedIn = ({ failure, success }: Txn): readonly Txn[] =>
  [...success, ...failure].filter((step) => step.op === "txn");

const sum = <Item>(items: readonly Item[], count: (item: Item) => number): number =>
  items.reduce((total, item) => total + count(item), 0);
