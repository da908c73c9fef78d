import { assert } from "../../base/assert";
import { MalformedError } from "../../codec/byte-reader";
import type { AccessTable } from "../../model/access";
import type { CommandResult } from "../../model/command";
import { FatalError } from "../../model/errors";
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
import { EntryOutcomes } from "./entry-outcomes";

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
  readonly log: Pick<LogStore, "baseIndex" | "read">;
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
  readonly outcomes: EntryOutcomes;
  /** Called when the accounts have changed. */
  readonly accessListeners = new Set<() => void>();
  readonly #options: ApplierOptions;
  /** The accounts when they last changed. */
  #access: AccessTable;
  #appliedIndex = logIndex(0);
  #commitIndex = logIndex(0);
  /** The entry after `appliedIndex`, if it is partly applied. */
  #unfinished: LogEntry | null = null;
  #isApplying = false;
  #isStopped = false;

  constructor(options: ApplierOptions) {
    this.#options = options;
    this.#access = options.projection.access;
    this.outcomes = new EntryOutcomes(options.log);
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
    this.#onAccessChanged();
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
    this.outcomes.note(entry.index, result, projection.revision);
    if (result?.kind === "accessChanged") this.#onAccessChanged();
    onEntryApplied(entry, result);
    return true;
  }

  #onAccessChanged(): void {
    const { access } = this.#options.projection;
    this.outcomes.noteAccounts(this.#access, access);
    this.#access = access;
    for (const listener of this.accessListeners) listener();
  }
}

const undecodableEntryError = ({ index }: LogEntry, cause: MalformedError) =>
  new FatalError("log_corrupted", `committed entry ${index} cannot be read: ${cause.message}`, {
    nextStep: "keep the data directory and report this; a newer version may have written it",
    cause,
  });
