/** One logical write of a client, across all its attempts. */

import type { Command, CommandResult } from "../../../src/model/command";
import {
  isWithin,
  type OperationResult,
  type Operation as Step,
  type Txn,
} from "../../../src/model/txn";
import type { Key } from "../../../src/model/types";
import type { WriteCall } from "../../../src/simulation/cluster/write-call";
import type { HistoryRecorder, Operation, PendingOperation } from "../linearizability/history";
import type { Floor } from "../models/log-order";
import { valueText } from "../models/result-cache-model";
import { textOf } from "../models/txn-model";

export interface LogicalWrite {
  readonly command: Command | WriteCall;
  readonly floor: Floor;
  readonly createdMs: number;
  readonly record: WriteRecord;
  readonly onDecided?: (result: CommandResult) => void;
  /** See `Requester.isPaced`. */
  readonly isPaced?: boolean;
  /** Whether an attempt had an unknown outcome. */
  isDoubtful: boolean;
  isSettled: boolean;
  /** All attempts have certainly failed. */
  isDenied: boolean;
  /** Numbers of pending attempts and of all attempts. */
  inFlight: number;
  attempts: number;
}

/** The response to a write. */
export interface WriteResponse {
  readonly result: CommandResult;
  /** A transaction's results, or null if they are unavailable. */
  readonly results: readonly OperationResult[] | null;
  readonly atMs: number;
}

/** A write in the history for the linearizability check. */
export interface WriteRecord {
  succeed(response: WriteResponse): void;
  fail(atMs: number): void;
}

export interface WriteInvocation extends Pick<Operation, "client" | "invokedAt"> {
  /** The keys whose histories are searched. */
  readonly keys: readonly Key[];
}

export function recordWrite(
  history: HistoryRecorder,
  command: Command | WriteCall,
  invocation: WriteInvocation,
): WriteRecord {
  if (command.op === "txn") return new TxnRecord(history, command, invocation);
  if (command.op === "set" || command.op === "delete")
    return recordOne(history, command, invocation);
  return { succeed: () => {}, fail: () => {} };
}

function recordOne(
  history: HistoryRecorder,
  command: WriteCall,
  { client, invokedAt }: WriteInvocation,
): WriteRecord {
  const { condition, key, op } = command;
  const call = { kind: op, value: valueText(command), condition };
  const operation = history.begin({ client, key, call, invokedAt });
  const succeed = ({ atMs, result }: WriteResponse) => {
    const { revision } = result;
    if (result.kind === "set") operation.succeed({ kind: "set", revision }, atMs);
    else if (result.kind === "deleted") {
      operation.succeed({ kind: "deleted", deleted: result.deleted, revision }, atMs);
    } else if (result.kind === "preconditionFailed") {
      const { modRevision } = result;
      operation.succeed({ kind: "preconditionFailed", modRevision, revision }, atMs);
    } else operation.fail(atMs);
  };
  return { succeed, fail: (atMs) => operation.fail(atMs) };
}

/**
 * Records a transaction as writes to the keys of both branches. Those of the chosen branch share
 * one revision, and the others fail. If its outcome is unknown, so are theirs.
 */
class TxnRecord implements WriteRecord {
  readonly #txn: Txn;
  readonly #writes = new Map<Step, Map<Key, PendingOperation>>();

  constructor(history: HistoryRecorder, txn: Txn, { client, invokedAt, keys }: WriteInvocation) {
    this.#txn = txn;
    const id = history.operations.length;
    let branches = 0;
    const beginAll = ({ failure, success }: Txn): void => {
      for (const steps of [success, failure]) {
        const branch = branches++;
        for (const step of steps) begin(step, branch);
      }
    };
    const begin = (step: Step, branch: number): void => {
      if (step.op === "txn") beginAll(step);
      if (step.op !== "put" && step.op !== "delete") return;
      const span = step.op === "put" ? { key: step.key, end: null } : step;
      const value = step.op === "put" && step.value !== null ? textOf(step.value) : "";
      const call = { kind: step.op === "put" ? "set" : "delete", value, condition: null } as const;
      const found = keys.filter((key) => isWithin(key, span));
      const invocation = { client, invokedAt, call, txn: { id, branch } };
      const writes = found.map((key) => [key, history.begin({ ...invocation, key })] as const);
      this.#writes.set(step, new Map(writes));
    };
    beginAll(txn);
  }

  succeed({ atMs, result, results }: WriteResponse): void {
    if (result.kind === "txn") {
      if (results === null) return;
      const isChosen = result.path.startsWith("1");
      this.#recordResults(isChosen ? this.#txn.success : this.#txn.failure, results, {
        atMs,
        revision: result.revision,
      });
    }
    this.fail(atMs);
  }

  fail(atMs: number): void {
    for (const writes of this.#writes.values()) {
      for (const operation of writes.values()) operation.fail(atMs);
    }
    this.#writes.clear();
  }

  #recordResults(
    steps: readonly Step[],
    results: readonly OperationResult[],
    when: { readonly atMs: number; readonly revision: number },
  ): void {
    const { atMs, revision } = when;
    for (const [place, step] of steps.entries()) {
      const result = results[place];
      const writes = this.#writes.get(step) ?? new Map<Key, PendingOperation>();
      this.#writes.delete(step);
      if (result?.op === "txn" && step.op === "txn") {
        this.#recordResults(result.succeeded ? step.success : step.failure, result.results, when);
      } else if (result?.op === "put") {
        for (const write of writes.values()) write.succeed({ kind: "set", revision }, atMs);
      } else if (result?.op === "delete" && (result.deleted === 0 || result.previous.length > 0)) {
        const gone = new Set(result.previous.map(({ key }) => key));
        for (const [key, write] of writes) {
          write.succeed({ kind: "deleted", deleted: gone.has(key), revision }, atMs);
        }
      }
    }
  }
}
