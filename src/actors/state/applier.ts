import { assert } from "../../base/assert";
import { MalformedError } from "../../codec/byte-reader";
import type { CommandResult } from "../../model/command";
import { FatalError } from "../../model/errors";
import type { EntryOutcome } from "../../model/request";
import {
  indexPlus,
  type LogEntry,
  type LogIndex,
  logIndex,
  type SnapshotInfo,
} from "../../model/types";
import { type KvProjection, UNFINISHED } from "../../store/kv/kv-projection";
import type { LogStore } from "../../store/ports";
import type { Module } from "../raft/module";
import type { Clock } from "../runtime/clock";

export const defaultApplierLimits = {
  /** Entries that are applied before other work gets a turn. */
  applySliceEntries: 2048,
  /** The same for keys visited and KiB applied. An entry with more work takes several turns. */
  applySliceUnits: 512,
  /** A pause within such an entry. Simulations need one, because their turns take no time. */
  applyPauseMs: 0,
  /** Maximum bytes per log read, both for applying entries and for listing them. */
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
  /** Called if a committed entry cannot be applied. No later entry is applied. */
  onFailure(error: FatalError): void;
  /** Called after each slice, and after a snapshot has replaced the state. */
  onApplied(): void;
}

/**
 * Applies committed entries to the projection, in order and exactly once (Raft §5.3: "once a
 * follower learns that a log entry is committed, it applies the entry to its local state machine").
 * It applies a backlog, or a single large entry, in slices and yields to the event loop between
 * them.
 */
export class Applier implements Module {
  readonly outcomes = new EntryOutcomes();
  /** Called when the accounts have changed. */
  readonly accessListeners = new Set<() => void>();
  readonly #options: ApplierOptions;
  #appliedIndex = logIndex(0);
  #commitIndex = logIndex(0);
  /** The entry after `appliedIndex`, if it is partly applied. */
  #unfinished: LogEntry | null = null;
  #isApplying = false;
  #isStopped = false;

  constructor(options: ApplierOptions) {
    this.#options = options;
    // Entries in the recovered snapshot are already applied.
    this.#appliedIndex = options.projection.appliedIndex;
    this.#commitIndex = this.#appliedIndex;
    this.outcomes.resetAfter(this.#appliedIndex);
  }

  /** Invariant: `appliedIndex <= commitIndex`. */
  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  start(): void {
    this.applyThrough(this.#options.committedAtStart);
  }

  /** Stops applying before the log closes. Remaining entries are applied after the next start. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Replaces the whole state: "Reset state machine using snapshot contents" (Raft figure 13). */
  onInstalled(_: SnapshotInfo, state: KvProjection): void {
    const { onApplied, projection } = this.#options;
    assert(state.appliedIndex >= this.#appliedIndex, "a snapshot is never older than the state");
    projection.replaceState(state);
    this.#unfinished = null;
    // Read the index from the projection, because `replaceState` empties `state`.
    this.#appliedIndex = projection.appliedIndex;
    this.#commitIndex = logIndex(Math.max(this.#commitIndex, this.#appliedIndex));
    this.outcomes.resetAfter(this.#appliedIndex);
    this.#notifyAccessListeners();
    onApplied();
  }

  applyThrough(commitIndex: LogIndex): void {
    if (commitIndex > this.#commitIndex) this.#commitIndex = commitIndex;
    if (!this.#isApplying) this.#applySlice();
  }

  #applySlice(): void {
    if (this.#isStopped) return;
    this.#isApplying = true;
    // A large entry ends its slice, so that all who wait for a whole state get their turn.
    if (this.#unfinished !== null) this.#apply(this.#unfinished);
    else if (!this.#applyEntries()) return;
    this.#isApplying = this.#appliedIndex < this.#commitIndex;
    this.#options.onApplied();
    if (!this.#isApplying) return;
    const { clock, limits } = this.#options;
    const next = () => this.#applySlice();
    if (this.#unfinished === null || limits.applyPauseMs === 0) clock.defer(next);
    else clock.setTimeout(next, limits.applyPauseMs);
  }

  /** Applies the entries of one slice. Returns false after a failure. */
  #applyEntries(): boolean {
    const { limits, log, projection } = this.#options;
    const sliceEnd = indexPlus(this.#appliedIndex, limits.applySliceEntries);
    const last = logIndex(Math.min(sliceEnd, this.#commitIndex));
    const unitsEnd = projection.workUnits + limits.applySliceUnits;
    while (this.#appliedIndex < last) {
      const first = indexPlus(this.#appliedIndex, 1);
      for (const entry of log.read(first, last, limits.readPageBytes)) {
        if (!this.#apply(entry)) return false;
        if (this.#unfinished !== null || projection.workUnits >= unitsEnd) return true;
      }
    }
    return true;
  }

  /** Returns false if the entry cannot be decoded, which stops the applier permanently. */
  #apply(entry: LogEntry): boolean {
    const { limits, onEntryApplied, onFailure, projection } = this.#options;
    let result: CommandResult | null | typeof UNFINISHED;
    try {
      result = projection.apply(entry, limits.applySliceUnits);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      onFailure(undecodableEntryError(entry, error));
      return false;
    }
    this.#unfinished = result === UNFINISHED ? entry : null;
    if (result === UNFINISHED) return true;
    this.#appliedIndex = entry.index;
    // Most entries are sets that take effect.
    const isEffectiveSet = result?.kind === "set" && result.index === entry.index;
    if (result !== null && !isEffectiveSet) this.#recordOutcome(entry.index, result);
    onEntryApplied(entry, result);
    return true;
  }

  #recordOutcome(index: LogIndex, result: CommandResult): void {
    this.outcomes.note(index, result);
    if (result.kind === "accessChanged") this.#notifyAccessListeners();
  }

  #notifyAccessListeners(): void {
    for (const listener of this.accessListeners) listener();
  }
}

const undecodableEntryError = ({ index }: LogEntry, cause: MalformedError) =>
  new FatalError("log_corrupted", `committed entry ${index} cannot be read: ${cause.message}`, {
    nextStep: "keep the data directory and report this; a newer version may have written it",
    cause,
  });

/** Maximum number of outcomes retained for entries that had no effect. */
export const OUTCOMES_KEPT = 2 ** 16;

/** Records the outcomes of the entries that this node has applied since it started. */
export class EntryOutcomes {
  /** Outcomes other than `effective`, which is the default. */
  readonly #noEffectOutcomes = new Map<LogIndex, EntryOutcome>();
  /** Outcomes before this index are unknown. */
  #firstIndex = logIndex(1);

  /** Discards all outcomes after loading a snapshot that ends at `index`. */
  resetAfter(index: LogIndex): void {
    this.#noEffectOutcomes.clear();
    this.#firstIndex = indexPlus(index, 1);
  }

  note(index: LogIndex, result: CommandResult): void {
    const outcome = outcomeAt(index, result);
    if (outcome !== "effective") this.#noEffectOutcomes.set(index, outcome);
    if (this.#noEffectOutcomes.size <= OUTCOMES_KEPT) return;
    const [oldest = index] = this.#noEffectOutcomes.keys();
    this.#noEffectOutcomes.delete(oldest);
    this.#firstIndex = indexPlus(oldest, 1);
  }

  /** Returns an applied entry's outcome, or null if it predates the start or was evicted. */
  at(index: LogIndex): EntryOutcome | null {
    return index < this.#firstIndex ? null : (this.#noEffectOutcomes.get(index) ?? "effective");
  }
}

function outcomeAt(index: LogIndex, result: CommandResult): EntryOutcome {
  // A retried request returns its cached result, which carries the original entry's index.
  if (result.index !== index) return "repeated";
  switch (result.kind) {
    case "set":
    case "compacted":
    case "levelRaised":
    case "sessionOpened":
    case "alarmSet":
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
