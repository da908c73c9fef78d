/**
 * Checks linearizability against the log, which totally orders all writes. Each command takes
 * effect at its index, each response matches the model, and no operation precedes one that
 * completed before it began. This costs O(1) per operation, so it runs on every seed.
 */

import type { Command, CommandResult } from "../../../src/model/command";
import type { EntryOutcome } from "../../../src/model/log";
import type { OperationResult, Txn } from "../../../src/model/txn";
import type { KeyValue, LogEntry, LogIndex } from "../../../src/model/types";
import { logIndex } from "../../../src/model/types";
import type { WriteCall } from "../../../src/simulation/cluster/write-call";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import type { IdempotencyLimits } from "../../../src/store/kv/idempotency";
import type { KeyPage, KeyRange } from "../../store/kv/pages";
import type { Origin } from "../environment/old-directory";
import { jobOperationsOf } from "./job-model";
import { canonicalResult, KvModel } from "./kv-model";
import { requestFingerprint, valueText } from "./result-cache-model";
import { canonicalItem, itemText, resultsText } from "./txn-model";

/** Lower bounds recorded when an operation began. */
export interface Floor {
  /** The highest index that any client had observed. */
  readonly acknowledged: LogIndex;
  /** The last committed entry. */
  readonly committed: LogIndex;
}

/** Identifies a write by its idempotency key and content, or by its unique value. */
export function commandIdentity(command: Command | WriteCall): string | null {
  const { idempotencyKey } = command;
  if (idempotencyKey !== null) return `${idempotencyKey} ${requestFingerprint(command)}`;
  if (command.op === "txn") return isOfWorker(command) ? null : requestFingerprint(command);
  return command.op === "set" ? valueText(command) : null;
}

/**
 * Equal claims, endings and renewals can be different requests. `QueueModel` checks their effects.
 */
const isOfWorker = (txn: Txn): boolean =>
  jobOperationsOf(txn).some(({ op }) => op === "claimJobs" || op === "endJob");

/** Returns whether an injected fault explains this wrong result. */
type Excuse = (node: SimulatedNode, result: CommandResult) => boolean;

export class LogOrder {
  readonly model: KvModel;
  readonly #violate: (detail: string) => never;
  readonly #excuse: Excuse;
  readonly #applied = new Map<string, LogIndex>();
  readonly #rejected = new Set<string>();
  #acknowledged = logIndex(0);

  constructor(
    limits: IdempotencyLimits,
    violate: (detail: string) => never,
    excuse: Excuse = () => false,
    origin?: Origin,
  ) {
    this.#excuse = excuse;
    this.model = new KvModel(limits, origin);
    this.#violate = violate;
  }

  /**
   * The model applies an entry as soon as any node begins to. A read may overtake the rest of the
   * entry, and must then return the same as a read after it.
   */
  readonly observer: ClusterObserver = {
    onPartlyApplied: (_, entry) => this.#foldIfNext(entry),
    onApplied: (node, entry, result) => this.#onApplied(node, entry, result),
  };

  floor(committed: LogIndex): Floor {
    return { acknowledged: this.#acknowledged, committed };
  }

  /** Checks the result of a write. */
  onDecided(command: Command | WriteCall, result: CommandResult, floor: Floor): void {
    const { index } = result;
    const expected = this.model.expected(index);
    if (expected?.command === undefined || expected.command === null) {
      this.#violate(`a response refers to entry ${index}, which holds no command`);
    }
    if (commandIdentity(expected.command) !== commandIdentity(command)) {
      this.#violate(`a response refers to entry ${index}, which holds a different command`);
    }
    if (expected.answer !== canonicalResult(result)) {
      this.#violate(`entry ${index} returns ${canonicalResult(result)}, not ${expected.answer}`);
    }
    if (index <= floor.acknowledged) {
      this.#violate(
        `a write at ${index} began after the write at ${floor.acknowledged} had completed`,
      );
    }
    if (index > this.#acknowledged) this.#acknowledged = index;
  }

  /** Records that a write definitely failed, so it must never take effect. */
  onDenied(command: Command | WriteCall): void {
    const commandKey = commandIdentity(command);
    if (commandKey === null) return;
    const index = this.#applied.get(commandKey);
    if (index !== undefined) this.#violate(`applied entry ${index} was rejected: ${commandKey}`);
    this.#rejected.add(commandKey);
  }

  /** Records a retry, which allows a failed write to take effect. */
  onRetried(command: Command | WriteCall): void {
    const commandKey = commandIdentity(command);
    if (commandKey !== null) this.#rejected.delete(commandKey);
  }

  /** Checks a read from a node that had applied the log up to `index`. */
  onRead(key: string, item: KeyValue | null, index: LogIndex, floor: Floor): void {
    this.#onSeen(index, floor);
    this.onStaleRead(key, item, index, logIndex(0));
  }

  /** Checks a stale read, which must reflect the log at least up to `owed`. */
  onStaleRead(key: string, item: KeyValue | null, index: LogIndex, requiredIndex: LogIndex): void {
    if (index < requiredIndex)
      this.#violate(`a stale read is served at ${index}, below ${requiredIndex}`);
    const version = this.model.versionAt(key, index);
    const actual = item === null ? "nothing" : canonicalItem(item);
    const expected = version.value === null ? "nothing" : itemText(key, version);
    if (actual !== expected) {
      this.#violate(`a read of ${key} at ${index} returns ${actual}, not ${expected}`);
    }
  }

  /** Checks a list response. */
  onListed(range: KeyRange, page: KeyPage, index: LogIndex, floor: Floor): void {
    this.#onSeen(index, floor);
    this.onPage(range, page, index);
  }

  /** Checks a list response against the state at `index`. */
  onPage(range: KeyRange, { items, more }: KeyPage, index: LogIndex): void {
    const actual = JSON.stringify({ items: items.map(canonicalItem), more });
    const expected = JSON.stringify(this.model.list(range, index));
    if (actual !== expected) {
      this.#violate(
        `a list at ${index} of ${JSON.stringify(range)} returns ${actual}, not ${expected}`,
      );
    }
  }

  /**
   * Checks a transaction's results from a node that had applied the log up to `index`. They are
   * null if the node has compacted the data that they read.
   */
  onResults(
    { changes, index: at, revision }: Extract<CommandResult, { kind: "txn" }>,
    results: readonly OperationResult[] | null,
    index: LogIndex,
  ): void {
    const { oldestRead = revision, results: expected = "" } = this.model.expected(at)?.txn ?? {};
    const actual = results === null ? "nothing" : resultsText(results);
    const oldest = Math.min(oldestRead, revision - Math.sign(changes));
    const isKept = oldest >= (this.model.expected(index)?.compacted ?? 0);
    if (actual === (isKept ? expected : "nothing")) return;
    this.#violate(
      `the transaction at ${at} returns ${actual}, not ${expected} (retained: ${isKept})`,
    );
  }

  /** Checks a read-only transaction. */
  onTxnRead(
    txn: Txn,
    { result, results }: { result: CommandResult; results: readonly OperationResult[] | null },
    index: LogIndex,
    floor: Floor,
  ): void {
    this.#onSeen(index, floor);
    const plan = this.model.read(txn, index);
    const expected = plan.reason ?? `${plan.path} ${plan.results}`;
    const path = result.kind === "txn" ? result.path : "";
    const actual =
      result.kind === "refused" ? result.reason : `${path} ${resultsText(results ?? [])}`;
    if (actual !== expected)
      this.#violate(`a transaction reads ${actual} at ${index}, not ${expected}`);
  }

  /** Checks the reported outcome of an entry, which is null if the node does not have it. */
  onOutcome(index: LogIndex, outcome: EntryOutcome | null): void {
    const tookEffect = this.model.expected(index)?.tookEffect;
    if (outcome === null || (outcome === "effective") === tookEffect) return;
    this.#violate(`the log reports ${outcome} for entry ${index} (took effect: ${tookEffect})`);
  }

  /** A client has seen the state as of `index`: no later one may see an earlier state. */
  #onSeen(index: LogIndex, floor: Floor): void {
    if (index < floor.committed) {
      this.#violate(`a read is served at ${index}, but ${floor.committed} was committed before it`);
    }
    if (index > this.#acknowledged) this.#acknowledged = index;
  }

  #onApplied(node: SimulatedNode, entry: LogEntry, result: CommandResult | null): void {
    this.#foldIfNext(entry);
    const answer = this.model.expected(entry.index)?.answer ?? "";
    const given = result === null ? "" : canonicalResult(result);
    if (given === answer || (result !== null && this.#excuse(node, result))) return;
    this.#violate(`node ${node.id} returns ${given}, not ${answer}`);
  }

  #foldIfNext(entry: LogEntry): void {
    if (entry.index !== this.model.lastIndex + 1) return;
    try {
      this.model.apply(entry);
    } catch (error) {
      this.#violate(String(error));
    }
    const { command = null, isForbidden } = this.model.expected(entry.index) ?? {};
    const commandKey = command === null || isForbidden ? null : commandIdentity(command);
    if (command === null || commandKey === null) return;
    if (this.#rejected.has(commandKey))
      this.#violate(`entry ${entry.index} was rejected: ${commandKey}`);
    const before = this.#applied.get(commandKey);
    if (before === undefined) this.#applied.set(commandKey, entry.index);
    else if (command.idempotencyKey === null) {
      this.#violate(
        `${commandKey} was sent once but is in the log at ${before} and ${entry.index}`,
      );
    }
  }
}
