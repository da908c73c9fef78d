/** Transactions: etcd's conditions, operations and answers as ours. */

import { UNRECOGNIZED } from "../grpc/schema";
import { RequestError } from "../model/errors";
import { keyOfBytes } from "../model/key";
import { TXN_OPERATIONS_MAX } from "../model/limits";
import type {
  Compare,
  Operation,
  OperationResult,
  PutOperation,
  RangeOperation,
  Relation,
  Txn,
} from "../model/txn";
import type { Revision } from "../model/types";
import { assertWrittenOnce } from "../service/validation";
import { etcdError } from "./errors";
import { fromEtcd, keyValueOf, leaseOf, NO_KEYS, spanOf, toEtcd, valueFrom } from "./mapping";
import type { Draft, Message } from "./protocol/messages";
import { assertRange, readingOf, selected } from "./range";

/** **Errors**: those of a request that etcd refuses by its form. */
export function txnOf(request: Message<"TxnRequest">): Txn {
  const txn = translated(request, TXN_OPERATIONS_MAX);
  try {
    assertWrittenOnce(txn);
  } catch (error) {
    throw error instanceof RequestError ? etcdError("duplicateKey") : error;
  }
  return txn;
}

function translated(
  { compare, failure, success }: Message<"TxnRequest">,
  operationsMax: number,
): Txn {
  const operations = Math.max(compare.length, success.length, failure.length);
  if (operations > operationsMax) throw etcdError("tooManyOperations");
  const translate = (operation: Message<"RequestOp">) =>
    operationOf(operation, operationsMax - operations);
  return {
    compares: compare.map(compareOf),
    success: success.map(translate),
    failure: failure.map(translate),
  };
}

/** `operationsMax` is for a transaction within. */
function operationOf(operation: Message<"RequestOp">, operationsMax: number): Operation {
  const { request_delete_range, request_put, request_range, request_txn } = operation;
  if (request_range !== null) return rangeOf(request_range);
  if (request_put !== null) return putOf(request_put);
  if (request_txn !== null) return { op: "txn", ...translated(request_txn, operationsMax) };
  // etcd, too, says so of an operation that is none.
  if (request_delete_range === null) throw etcdError("keyNotFound");
  const { key, prev_kv: wantsPrevious, range_end } = request_delete_range;
  if (key.length === 0) throw etcdError("emptyKey");
  return { op: "delete", ...spanOf(key, range_end), wantsPrevious };
}

function rangeOf(request: Message<"RangeRequest">): RangeOperation {
  assertRange(request);
  const { limit, keysOnly } = readingOf(request);
  // At etcd's first revision nothing had been written.
  const span = request.revision === 1 ? NO_KEYS : spanOf(request.key, request.range_end);
  const options = {
    limit: Number.isSafeInteger(limit) ? limit : 0,
    keysOnly,
    countOnly: request.count_only,
    revision: request.revision > 0 ? fromEtcd(request.revision) : 0,
  };
  return { op: "range", ...span, options };
}

/** **Errors**: those of a put that etcd refuses by its form. */
export function assertPut(request: Message<"PutRequest">): void {
  if (request.key.length === 0) throw etcdError("emptyKey");
  if (request.ignore_value && request.value.length > 0) throw etcdError("valueProvided");
  if (request.ignore_lease && request.lease !== 0n) throw etcdError("leaseProvided");
}

function putOf(request: Message<"PutRequest">): PutOperation {
  assertPut(request);
  const { ignore_lease, ignore_value, prev_kv: wantsPrevious, value } = request;
  return {
    op: "put",
    key: keyOfBytes(request.key),
    value: ignore_value ? null : valueFrom(value),
    lease: ignore_lease ? null : leaseOf(request.lease),
    wantsPrevious,
  };
}

const RELATIONS: Readonly<Record<Message<"Compare">["result"], Relation | null>> = {
  EQUAL: "equal",
  NOT_EQUAL: "notEqual",
  GREATER: "greater",
  LESS: "less",
  [UNRECOGNIZED]: null,
};

function compareOf(compare: Message<"Compare">): Compare {
  const relation = RELATIONS[compare.result];
  if (compare.key.length === 0) throw etcdError("emptyKey");
  if (relation === null) throw etcdError("keyNotFound");
  const span = spanOf(compare.key, compare.range_end);
  switch (compare.target) {
    case "VALUE":
      return { ...span, target: "value", relation, operand: compare.value };
    case "VERSION":
      return { ...span, ...numberCompare("version", relation, compare.version) };
    case "CREATE":
      return { ...span, ...revisionCompare("create", relation, compare.create_revision) };
    case "MOD":
      return { ...span, ...revisionCompare("mod", relation, compare.mod_revision) };
    case "LEASE":
      return { ...span, target: "lease", relation, operand: leaseOf(compare.lease) };
    case UNRECOGNIZED:
      throw etcdError("keyNotFound");
  }
}

type Comparison = Pick<Compare, "target" | "relation" | "operand">;

/** No key has as many versions. */
const NO_VERSION = Number.MAX_SAFE_INTEGER;
const always = (holds: boolean): Comparison => ({
  target: "version",
  relation: holds ? "notEqual" : "equal",
  operand: NO_VERSION,
});

/** What is compared is never negative, and never as great as a number that is not exact. */
function numberCompare(target: Compare["target"], relation: Relation, operand: number): Comparison {
  if (operand < 0) return always(relation === "greater" || relation === "notEqual");
  if (operand > NO_VERSION) return always(relation === "less" || relation === "notEqual");
  return { target, relation, operand };
}

/** An absent key has 0 on both sides, and nothing is of etcd's first revision. */
function revisionCompare(target: "create" | "mod", relation: Relation, at: number): Comparison {
  if (at !== 1) return numberCompare(target, relation, at > 1 ? fromEtcd(at) : at);
  if (relation === "greater") return { target: "version", relation, operand: 0 };
  if (relation === "less") return { target: "version", relation: "equal", operand: 0 };
  return always(relation === "notEqual");
}

/** Words what the operations of the chosen branch have answered; `at` is the revision behind it. */
export function responsesOf(
  requests: readonly Message<"RequestOp">[],
  results: readonly OperationResult[],
  at: Revision,
): readonly Draft<"ResponseOp">[] {
  // Reads before the first change tell the revision that they have seen.
  const header = { revision: toEtcd(at) - (results.some(hasChanged) ? 1 : 0) };
  const wordAll = (
    asked: typeof requests,
    answered: typeof results,
  ): readonly Draft<"ResponseOp">[] => answered.map((result, place) => word(asked[place], result));
  const word = (
    request: Message<"RequestOp"> | undefined,
    result: OperationResult,
  ): Draft<"ResponseOp"> => {
    if (result.op !== "txn" && hasChanged(result)) header.revision = toEtcd(at);
    const present = { ...header };
    switch (result.op) {
      case "range": {
        const read = request?.request_range;
        return { response_range: { header: present, ...(read && selected(read, result)) } };
      }
      case "put":
        return {
          response_put: {
            header: present,
            prev_kv: result.previous && keyValueOf(result.previous),
          },
        };
      case "delete": {
        const { deleted, previous } = result;
        return {
          response_delete_range: { header: present, deleted, prev_kvs: previous.map(keyValueOf) },
        };
      }
      case "txn": {
        const { results: inner, succeeded } = result;
        const within = request?.request_txn;
        const branch = (succeeded ? within?.success : within?.failure) ?? [];
        return { response_txn: { header: {}, succeeded, responses: wordAll(branch, inner) } };
      }
    }
  };
  return wordAll(requests, results);
}

const hasChanged = (result: OperationResult): boolean =>
  result.op === "put" ||
  (result.op === "delete" && result.deleted > 0) ||
  (result.op === "txn" && result.results.some(hasChanged));
