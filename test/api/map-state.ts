/** The state of a node in a map: folds entries as a node does, and shows its keys as a map. */

import { EntryOutcomes } from "../../src/actors/applier";
import { encodeCommandOf } from "../../src/codec/commands";
import { encodeEntry } from "../../src/codec/entries";
import type { AccessTable } from "../../src/model/access";
import type { AccessCommand, Command, CommandResult } from "../../src/model/command";
import {
  compacted,
  invalidRevision,
  RequestError,
  type RequestErrorFacts,
} from "../../src/model/errors";
import {
  type AccountId,
  type EntryDraft,
  type Key,
  type KeyValue,
  type LogEntry,
  type LogIndex,
  logIndex,
  NOBODY,
  type Revision,
  term,
} from "../../src/model/types";
import { IDEMPOTENCY_LIMITS } from "../../src/store/kv/idempotency";
import { KvProjection } from "../../src/store/kv/kv-projection";
import { HISTORY_LEVEL, KvState } from "../../src/store/kv/kv-state";

export class MapState {
  readonly items = new Map<string, KeyValue>();
  readonly entries: LogEntry[] = [];
  /** A new one has forgotten what the entries did, as a node that started from a snapshot. */
  outcomes = new EntryOutcomes();
  /** Folds the entries as a node does; `items` repeats its present keys. */
  protected readonly projection = new KvProjection();
  hasHistory = true;
  /** Called when the accounts have changed. */
  private readonly listeners = new Set<() => void>();
  /** Of the next entry. */
  timeMs = 0;

  constructor() {
    const state = new KvState(IDEMPOTENCY_LIMITS);
    state.raiseLevel(HISTORY_LEVEL);
    this.projection.restore(state);
  }

  get access(): AccessTable {
    return this.projection.access;
  }

  async changeAccess(command: AccessCommand, _: number, account?: AccountId) {
    return this.apply(command, account);
  }

  onAccessChanged(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  async catchUp(): Promise<void> {}

  protected assertKept(at: Revision, facts: Partial<RequestErrorFacts> = {}): void {
    const { compactedRevision, revision: current } = this.projection;
    if (at <= current && at >= compactedRevision) return;
    const error =
      at > current
        ? invalidRevision(at, current)
        : compacted(`revision ${at} is compacted`, compactedRevision);
    throw new RequestError(error.code, { ...error.facts, ...facts });
  }

  protected append(draft: EntryDraft): {
    readonly index: LogIndex;
    readonly result: CommandResult | null;
  } {
    const index = logIndex(this.entries.length + 1);
    const entry = encodeEntry(draft, { index, term: term(3), timeMs: this.timeMs });
    this.entries.push(entry);
    const result = this.projection.apply(entry);
    if (result !== null) this.outcomes.note(index, result);
    return { index, result };
  }

  protected apply(command: Command, account = NOBODY): CommandResult {
    const { revision: before } = this.projection;
    const { result } = this.append({ kind: "command", command: encodeCommandOf(account, command) });
    if (result?.kind === "accessChanged") for (const listener of this.listeners) listener();
    if (result === null) throw new Error("a command has a result");
    if (this.projection.revision > before) this.repeat(command);
    return result;
  }

  /** Repeats in `items` what a command has changed. */
  private repeat(command: Command): void {
    if (command.op === "set" || command.op === "delete") {
      const item = this.projection.get(command.key);
      if (item === undefined) this.items.delete(command.key);
      else this.items.set(command.key, item);
    } else {
      const all = { prefix: "" as Key, after: null, limit: 1e6, bytesMax: 1e9 };
      this.items.clear();
      for (const item of this.projection.list(all).items) this.items.set(item.key, item);
    }
  }
}
