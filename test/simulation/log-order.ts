/**
 * The log as witness of linearizability: it is the one order of all writes, so every answer can be
 * held against it at once. Each command took effect where the log says, answers are the model's,
 * and no operation lies before one that had ended when it began. O(1) for each operation, on every
 * seed.
 */

import type { Command, CommandResult } from "../../src/model/command";
import type { EntryOutcome } from "../../src/model/request";
import type { OperationResult, Txn } from "../../src/model/txn";
import type { KeyValue, LogEntry, LogIndex } from "../../src/model/types";
import { logIndex } from "../../src/model/types";
import type { ClusterObserver, SimulatedNode } from "../../src/simulation/node";
import type { WriteCall } from "../../src/simulation/write-call";
import type { IdempotencyLimits } from "../../src/store/kv/idempotency";
import type { KeyPage, KeyRange } from "../store/kv/pages";
import { askedOf, valueText } from "./answer-model";
import { canonicalResult, KvModel } from "./kv-model";
import { canonicalItem, itemText, resultsText } from "./txn-model";

/** What was true when an operation began. */
export interface Floor {
  /** The last place in the log that any client had been told of. */
  readonly told: LogIndex;
  /** The last committed entry. */
  readonly committed: LogIndex;
}

/**
 * Tells one client's wish from all others: what is asked under its retry key, or the value that
 * only it writes.
 */
export function wishOf(command: Command | WriteCall): string | null {
  const { idempotencyKey } = command;
  if (idempotencyKey !== null) return `${idempotencyKey} ${askedOf(command)}`;
  if (command.op === "txn") return askedOf(command);
  return command.op === "set" ? valueText(command) : null;
}

export class LogOrder {
  readonly model: KvModel;
  readonly #violate: (detail: string) => never;
  readonly #applied = new Map<string, LogIndex>();
  readonly #denied = new Set<string>();
  #told = logIndex(0);

  constructor(limits: IdempotencyLimits, violate: (detail: string) => never) {
    this.model = new KvModel(limits);
    this.#violate = violate;
  }

  readonly observer: ClusterObserver = {
    onApplied: (node, entry, result) => this.#onApplied(node, entry, result),
  };

  floor(committed: LogIndex): Floor {
    return { told: this.#told, committed };
  }

  /** A client is told that its write was decided. */
  onDecided(command: Command | WriteCall, result: CommandResult, floor: Floor): void {
    const { index } = result;
    const expected = this.model.expected(index);
    if (expected?.command === undefined || expected.command === null) {
      this.#violate(`a client is told of entry ${index}, which holds no command`);
    }
    if (wishOf(expected.command) !== wishOf(command)) {
      this.#violate(`a client is told of entry ${index}, which holds another's command`);
    }
    if (expected.answer !== canonicalResult(result)) {
      this.#violate(`entry ${index} answers ${canonicalResult(result)}, not ${expected.answer}`);
    }
    if (index <= floor.told) {
      this.#violate(`a write at ${index} began after one at ${floor.told} had been answered`);
    }
    if (index > this.#told) this.#told = index;
  }

  /** A client is told that its write certainly never took effect, nor will. */
  onDenied(command: Command | WriteCall): void {
    const wish = wishOf(command);
    if (wish === null) return;
    const index = this.#applied.get(wish);
    if (index !== undefined) this.#violate(`entry ${index} was applied and is denied: ${wish}`);
    this.#denied.add(wish);
  }

  /** The client tries again, so that its wish may take effect after all. */
  onRetried(command: Command | WriteCall): void {
    const wish = wishOf(command);
    if (wish !== null) this.#denied.delete(wish);
  }

  /** A client is told what a key holds, from a copy that had applied everything up to `index`. */
  onRead(key: string, item: KeyValue | null, index: LogIndex, floor: Floor): void {
    this.#onSeen(index, floor);
    this.onStaleRead(key, item, index, logIndex(0));
  }

  /** The same of a client that took an older copy, which must yet hold everything up to `owed`. */
  onStaleRead(key: string, item: KeyValue | null, index: LogIndex, owed: LogIndex): void {
    if (index < owed) this.#violate(`a stale read is answered at ${index}, and owes ${owed}`);
    const version = this.model.versionAt(key, index);
    const told = item === null ? "nothing" : canonicalItem(item);
    const expected = version.value === null ? "nothing" : itemText(key, version);
    if (told !== expected) {
      this.#violate(`a read of ${key} at ${index} tells ${told}, not ${expected}`);
    }
  }

  /** A client is told which keys there are. */
  onListed(range: KeyRange, page: KeyPage, index: LogIndex, floor: Floor): void {
    this.#onSeen(index, floor);
    this.onPage(range, page, index);
  }

  /** The same at a revision that the entry at `index` has made. */
  onPage(range: KeyRange, { items, more }: KeyPage, index: LogIndex): void {
    const told = JSON.stringify({ items: items.map(canonicalItem), more });
    const expected = JSON.stringify(this.model.list(range, index));
    if (told !== expected) {
      this.#violate(
        `a list at ${index} of ${JSON.stringify(range)} tells ${told}, not ${expected}`,
      );
    }
  }

  /**
   * A client is told what the operations of its transaction answer, by a node that had applied
   * everything up to `index`; null where that node no longer keeps what they have read.
   */
  onResults(
    { changes, index: at, revision }: Extract<CommandResult, { kind: "txn" }>,
    results: readonly OperationResult[] | null,
    index: LogIndex,
  ): void {
    const { oldestRead = revision, results: expected = "" } = this.model.expected(at)?.txn ?? {};
    const told = results === null ? "nothing" : resultsText(results);
    const oldest = Math.min(oldestRead, revision - Math.sign(changes));
    const isKept = oldest >= (this.model.expected(index)?.compacted ?? 0);
    if (told === (isKept ? expected : "nothing")) return;
    this.#violate(`the transaction at ${at} tells ${told}, not ${expected} (kept: ${isKept})`);
  }

  /** A client is told what a transaction without writes reads. */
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
    const told =
      result.kind === "refused" ? result.reason : `${path} ${resultsText(results ?? [])}`;
    if (told !== expected)
      this.#violate(`a transaction reads ${told} at ${index}, not ${expected}`);
  }

  /** A client is told what an entry did; null where the node does not know. */
  onOutcome(index: LogIndex, outcome: EntryOutcome | null): void {
    const tookEffect = this.model.expected(index)?.tookEffect;
    if (outcome === null || (outcome === "effective") === tookEffect) return;
    this.#violate(`the log says ${outcome} of entry ${index}, which took effect: ${tookEffect}`);
  }

  /** A client has seen the state as of `index`: no later one may see an earlier state. */
  #onSeen(index: LogIndex, floor: Floor): void {
    if (index < floor.committed) {
      this.#violate(`a read is answered at ${index}; ${floor.committed} was committed before it`);
    }
    if (index > this.#told) this.#told = index;
  }

  #onApplied(node: SimulatedNode, entry: LogEntry, result: CommandResult | null): void {
    const { index } = entry;
    if (index === this.model.lastIndex + 1) this.#fold(entry);
    const answer = this.model.expected(index)?.answer ?? "";
    const given = result === null ? "" : canonicalResult(result);
    if (given !== answer) this.#violate(`node ${node.id} answers ${given}, not ${answer}`);
  }

  #fold(entry: LogEntry): void {
    try {
      this.model.apply(entry);
    } catch (error) {
      this.#violate(String(error));
    }
    const { command = null, isForbidden } = this.model.expected(entry.index) ?? {};
    const wish = command === null || isForbidden ? null : wishOf(command);
    if (command === null || wish === null) return;
    if (this.#denied.has(wish)) this.#violate(`entry ${entry.index} was denied: ${wish}`);
    const before = this.#applied.get(wish);
    if (before === undefined) this.#applied.set(wish, entry.index);
    else if (command.idempotencyKey === null) {
      this.#violate(`${wish} was asked for once and stands at ${before} and ${entry.index}`);
    }
  }
}
