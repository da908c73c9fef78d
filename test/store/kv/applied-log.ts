/** Builds consecutive committed entries for projection tests. */

import { encodeCommandWithAccount } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import type { Command, CommandResult } from "../../../src/model/command";
import { textToKey } from "../../../src/model/key";
import {
  type AccountId,
  type EntryDraft,
  initialConfiguration,
  type LogEntry,
  logIndex,
  NO_ACCOUNT,
  type Revision,
  revision,
  term,
  type Value,
} from "../../../src/model/types";
import { type Condition, toCommand } from "../../../src/simulation/cluster/write-call";

interface WriteOptions {
  readonly condition?: Condition;
  readonly idempotencyKey?: string;
}

export const text = (value: string): Value => ({ kind: "text", text: value });
export const keyIsAbsent: Condition = { kind: "keyIsAbsent" };
export const revisionIs = (value: number): Condition => ({
  kind: "revisionIs",
  revision: revision(value),
});

export const setCommand = (key: string, value: string | Value, options: WriteOptions = {}) =>
  toCommand({
    op: "set",
    key: textToKey(key),
    value: typeof value === "string" ? text(value) : value,
    condition: options.condition ?? null,
    idempotencyKey: options.idempotencyKey ?? null,
  });

export const deleteCommand = (key: string, options: WriteOptions = {}) =>
  toCommand({
    op: "delete",
    key: textToKey(key),
    condition: options.condition ?? null,
    idempotencyKey: options.idempotencyKey ?? null,
  });

/** Anything that can apply entries. */
export interface Fold {
  apply(entry: LogEntry): CommandResult | null;
}

/** A log that applies each appended entry to all of its state machines at once. */
export class AppliedLog {
  currentTerm = term(1);
  timeMs = 1_700_000_000_000;
  lastIndex = logIndex(0);
  private readonly folds: readonly Fold[];

  constructor(...folds: readonly Fold[]) {
    this.folds = folds;
  }

  set(key: string, value: string | Value, options: WriteOptions = {}): CommandResult {
    return this.command(setCommand(key, value, options));
  }
  delete(key: string, options: WriteOptions = {}): CommandResult {
    return this.command(deleteCommand(key, options));
  }
  /** Applies a command to all state machines and returns the first one's result. */
  command(command: Command, account?: AccountId): CommandResult {
    const encoded = encodeCommandWithAccount(account ?? NO_ACCOUNT, command);
    const result = this.append({ kind: "command", command: encoded });
    if (result === null) throw new Error("a command was answered with null");
    return result;
  }
  noop(): CommandResult | null {
    return this.append({ kind: "noop" });
  }
  configuration(): CommandResult | null {
    return this.append({ kind: "configuration", configuration: initialConfiguration([]) });
  }
  /** The decision of the entry just applied, at `atRevision`. */
  decided(atRevision: number) {
    return {
      revision: atRevision as Revision,
      term: this.currentTerm,
      index: this.lastIndex,
    };
  }

  private append(draft: EntryDraft): CommandResult | null {
    this.lastIndex = logIndex(this.lastIndex + 1);
    const place = { index: this.lastIndex, term: this.currentTerm, timeMs: this.timeMs };
    const entry = encodeEntry(draft, place);
    const results = this.folds.map((fold) => fold.apply(entry));
    return results[0] ?? null;
  }
}
