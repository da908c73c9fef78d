import { assert } from "../base/assert";
import { MalformedError } from "../codec/byte-reader";
import type { CommandResult } from "../model/command";
import { FatalError } from "../model/errors";
import type { EntryOutcome } from "../model/request";
import { indexPlus, type LogEntry, type LogIndex, logIndex } from "../model/types";
import type { KvProjection } from "../store/kv/kv-projection";
import type { LogStore } from "../store/ports";
import type { Clock } from "./clock";
import type { Module } from "./module";

export const defaultApplierLimits = {
  /** Entries that are applied before other work gets a turn. */
  applySliceEntries: 2048,
  /** How much of the log is read at once, to be applied or shown. */
  readPageBytes: 1024 * 1024,
};
export type ApplierLimits = Readonly<typeof defaultApplierLimits>;

export interface ApplierOptions {
  readonly clock: Clock;
  readonly limits: ApplierLimits;
  readonly log: Pick<LogStore, "read">;
  readonly projection: KvProjection;
  /** The commit index that was recovered from disk. */
  readonly committedAtStart: LogIndex;
  onEntryApplied(entry: LogEntry, result: CommandResult | null): void;
  /** A committed entry cannot be applied: nothing after it may be. */
  onFailure(error: FatalError): void;
  /** Called after each slice of entries, and after a snapshot has replaced the state. */
  onApplied(): void;
}

/**
 * Folds committed entries into the projection, in order, each once (Raft §5.3: "once a follower
 * learns that a log entry is committed, it applies the entry to its local state machine"). A long
 * stretch is applied in slices, between which the node breathes.
 */
export class Applier implements Module {
  readonly outcomes = new EntryOutcomes();
  /** Called when the accounts have changed. */
  readonly accessListeners = new Set<() => void>();
  readonly #options: ApplierOptions;
  #appliedIndex = logIndex(0);
  #commitIndex = logIndex(0);
  #isApplying = false;
  #isStopped = false;

  constructor(options: ApplierOptions) {
    this.#options = options;
    // What a snapshot holds was applied when it was taken.
    this.#appliedIndex = options.projection.appliedIndex;
    this.#commitIndex = this.#appliedIndex;
    this.outcomes.beginBehind(this.#appliedIndex);
  }

  /** Invariant: `appliedIndex <= commitIndex`. */
  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  start(): void {
    this.applyThrough(this.#options.committedAtStart);
  }

  /** The log is about to close: what is left is applied at the next start. */
  stop(): void {
    this.#isStopped = true;
  }

  /** "Reset state machine using snapshot contents" (Raft figure 13): all of it, at once. */
  adopt(state: KvProjection): void {
    const { onApplied, projection } = this.#options;
    assert(state.appliedIndex >= this.#appliedIndex, "a snapshot never takes the state back");
    projection.adopt(state);
    // The projection's: what was adopted is left blank.
    this.#appliedIndex = projection.appliedIndex;
    this.#commitIndex = logIndex(Math.max(this.#commitIndex, this.#appliedIndex));
    this.outcomes.beginBehind(this.#appliedIndex);
    this.#tellAccess();
    onApplied();
  }

  applyThrough(commitIndex: LogIndex): void {
    if (commitIndex > this.#commitIndex) this.#commitIndex = commitIndex;
    if (!this.#isApplying) this.#applySlice();
  }

  #applySlice(): void {
    if (this.#isStopped) return;
    const { clock, limits, log } = this.#options;
    this.#isApplying = true;
    const sliceEnd = indexPlus(this.#appliedIndex, limits.applySliceEntries);
    const last = logIndex(Math.min(sliceEnd, this.#commitIndex));
    while (this.#appliedIndex < last) {
      const first = indexPlus(this.#appliedIndex, 1);
      for (const entry of log.read(first, last, limits.readPageBytes)) {
        if (!this.#apply(entry)) return;
      }
    }
    this.#isApplying = this.#appliedIndex < this.#commitIndex;
    this.#options.onApplied();
    if (this.#isApplying) clock.defer(() => this.#applySlice());
  }

  /** False when it cannot be applied; the applier stands still then, for good. */
  #apply(entry: LogEntry): boolean {
    const { onEntryApplied, onFailure, projection } = this.#options;
    let result: CommandResult | null;
    try {
      result = projection.apply(entry);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      onFailure(unreadable(entry, error));
      return false;
    }
    this.#appliedIndex = entry.index;
    // Most entries are sets that take effect.
    const isPlain = result?.kind === "set" && result.index === entry.index;
    if (result !== null && !isPlain) this.#noteOutcome(entry.index, result);
    onEntryApplied(entry, result);
    return true;
  }

  #noteOutcome(index: LogIndex, result: CommandResult): void {
    this.outcomes.note(index, result);
    if (result.kind === "accessChanged") this.#tellAccess();
  }

  #tellAccess(): void {
    for (const listener of this.accessListeners) listener();
  }
}

const unreadable = ({ index }: LogEntry, cause: MalformedError) =>
  new FatalError("log_corrupted", `committed entry ${index} cannot be read: ${cause.message}`, {
    nextStep: "keep the data directory and report this; a newer version may have written it",
    cause,
  });

/** How many entries without effect are remembered. */
export const OUTCOMES_KEPT = 2 ** 16;

/** Remembers what entries did that this node has applied since it started. */
export class EntryOutcomes {
  /** Of those that had no effect, or not again; all others had one. */
  readonly #exceptions = new Map<LogIndex, EntryOutcome>();
  /** What was applied before is unknown. */
  #firstIndex = logIndex(1);

  /** A snapshot stands for what was applied up to `index`. */
  beginBehind(index: LogIndex): void {
    this.#exceptions.clear();
    this.#firstIndex = indexPlus(index, 1);
  }

  note(index: LogIndex, result: CommandResult): void {
    const outcome = outcomeAt(index, result);
    if (outcome !== "effective") this.#exceptions.set(index, outcome);
    if (this.#exceptions.size <= OUTCOMES_KEPT) return;
    const [oldest = index] = this.#exceptions.keys();
    this.#exceptions.delete(oldest);
    this.#firstIndex = indexPlus(oldest, 1);
  }

  /** Of an applied entry; null where this node has not applied it since it started, or long ago. */
  at(index: LogIndex): EntryOutcome | null {
    return index < this.#firstIndex ? null : (this.#exceptions.get(index) ?? "effective");
  }
}

function outcomeAt(index: LogIndex, result: CommandResult): EntryOutcome {
  // A repeated request gets the first answer, which names the entry that decided it.
  if (result.index !== index) return "repeated";
  switch (result.kind) {
    case "set":
    case "compacted":
    case "levelRaised":
    case "granted":
    case "renewed":
    case "revoked":
    case "accessChanged":
      return "effective";
    case "txn":
      return result.changes > 0 ? "effective" : "no_change";
    case "refused":
      return "refused";
    case "deleted":
      return result.deleted ? "effective" : "key_not_found";
    case "preconditionFailed":
      return "precondition_failed";
    case "idempotencyMismatch":
      return "idempotency_mismatch";
  }
}
