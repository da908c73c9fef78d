/**
 * What the operations of a committed transaction answer. It is read from the versions that the
 * transaction found and those that it made, so that every node, and every retry, answers the same.
 */

import type { CommandResult } from "../../model/command";
import type {
  DeleteOperation,
  KeySpan,
  Operation,
  OperationResult,
  PutOperation,
  RangeOperation,
  Txn,
} from "../../model/txn";
import { type Key, type KeyValue, type Revision, revision } from "../../model/types";
import { NO_SLOT, type Slot } from "./item-memory";
import type { KeyId } from "./key-index";
import type { KvState } from "./kv-state";
import { keysWithin } from "./txn-fold";

export type TxnDecision = Extract<CommandResult, { kind: "txn" }>;

/** null once the revision before is compacted, and where it were more than `bytesMax`. */
export function resultsOf(
  state: KvState,
  txn: Txn,
  decision: TxnDecision,
  bytesMax: number,
): readonly OperationResult[] | null {
  const before = revision(decision.revision - (decision.changes > 0 ? 1 : 0));
  if (before < state.compactedRevision) return null;
  const reading = new TxnReading(state, decision, before, bytesMax);
  const { results } = reading.read(txn);
  return reading.isWhole ? results : null;
}

class TxnReading {
  readonly #state: KvState;
  /** One for each transaction, the outermost first: "1" where its conditions held. */
  readonly #path: string;
  readonly #before: Revision;
  readonly #at: Revision;
  readonly #bytesMax: number;
  #place = 0;
  #bytes = 0;
  /** False once an operation asked for a revision that is compacted, or the answer is too large. */
  isWhole = true;
  /** Keys that operations before this one have changed. */
  readonly #changed = new Set<Key>();

  constructor(
    state: KvState,
    { path, revision: at }: TxnDecision,
    before: Revision,
    bytesMax: number,
  ) {
    this.#state = state;
    this.#path = path;
    this.#at = at;
    this.#before = before;
    this.#bytesMax = bytesMax;
  }

  read({ failure, success }: Txn): Extract<OperationResult, { op: "txn" }> {
    const succeeded = this.#path[this.#place++] === "1";
    const results = (succeeded ? success : failure).map((operation) => this.#operation(operation));
    return { op: "txn", succeeded, results };
  }

  #operation(operation: Operation): OperationResult {
    switch (operation.op) {
      case "txn":
        return this.read(operation);
      case "range":
        return this.#range(operation);
      case "put":
        return this.#put(operation);
      case "delete":
        return this.#delete(operation);
    }
  }

  #range({ options, ...span }: RangeOperation): OperationResult {
    const { countOnly, keysOnly, limit } = options;
    const items: KeyValue[] = [];
    let count = 0;
    for (const [key, slot] of this.#within(span, options.revision)) {
      count++;
      if (countOnly || (limit > 0 && items.length >= limit)) continue;
      const item = this.#state.versions.open(slot);
      if (!this.#hasRoomFor(keysOnly ? key.length : item.byteLength)) break;
      items.push(keysOnly ? item.toKeyOnly(key) : item.toKeyValue(key));
    }
    return { op: "range", items, more: !countOnly && count > items.length, count };
  }

  #put({ key, wantsPrevious }: PutOperation): OperationResult {
    const { versions } = this.#state;
    const id = versions.idOf(key);
    const previous = wantsPrevious ? this.#itemAt(key, this.#slotOf(key, id)) : null;
    this.#changed.add(key);
    return { op: "put", version: versions.open(this.#slotOf(key, id)).version, previous };
  }

  #delete({ wantsPrevious, ...span }: DeleteOperation): OperationResult {
    const found = [...this.#within(span)];
    const previous = wantsPrevious
      ? found.flatMap(([key, slot]) => this.#itemAt(key, slot) ?? [])
      : [];
    for (const [key] of found) this.#changed.add(key);
    return { op: "delete", deleted: found.length, previous };
  }

  /** The keys of a span that exist for the operation, and their versions. */
  *#within(span: KeySpan, at = 0): Generator<readonly [key: Key, slot: Slot], void> {
    if (at > 0 && at < this.#state.compactedRevision) this.isWhole = false;
    for (const [key, id] of keysWithin(this.#state, span)) {
      const slot = at > 0 ? this.#state.versions.at(id, revision(at)) : this.#slotOf(key, id);
      if (this.#exists(slot)) yield [key, slot];
    }
  }

  #slotOf(key: Key, id: KeyId): Slot {
    return this.#state.versions.at(id, this.#changed.has(key) ? this.#at : this.#before);
  }

  #exists(slot: Slot): boolean {
    return slot !== NO_SLOT && !this.#state.versions.open(slot).isTombstone;
  }

  #itemAt(key: Key, slot: Slot): KeyValue | null {
    if (!this.#exists(slot)) return null;
    const item = this.#state.versions.open(slot);
    return this.#hasRoomFor(item.byteLength) ? item.toKeyValue(key) : null;
  }

  #hasRoomFor(bytes: number): boolean {
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) this.isWhole = false;
    return this.isWhole;
  }
}
