/** The cached result of a command with an idempotency key, which is returned to its retries. */
import type { Owner } from "../../model/account";
import type { CommandResult } from "../../model/command";

/**
 * A 128-bit hash of a request. Two different requests collide with a probability of about 2^-128.
 */
export interface Fingerprint {
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;
}

export interface CachedResult {
  /** The idempotency key. */
  readonly key: string;
  readonly owner: Owner;
  /** Detects reuse of the key for a different command. */
  readonly fingerprint: Fingerprint;
  /** The timestamp of the command's entry. */
  readonly timeMs: number;
  readonly result: CommandResult;
}

/**
 * The first result of a retried command, or null for a new one. A string says why the command would
 * not be executed:
 * - "expired": its session has expired, has reused the slot, or belongs to another account.
 * - "refused": its key was used for another command, or the account has lost the right to it.
 */
export type EarlierResult = CommandResult | "expired" | "refused" | null;

/** The last result of a session's slot. */
export interface SlotResult extends CachedResult {
  readonly sequence: number;
}

/** A client session; see `model/session.ts`. */
export interface Session {
  readonly id: string;
  readonly owner: Owner;
  /** The timestamp of the entry that opened it or held its last new write. */
  readonly usedAtMs: number;
  /** The position of that entry among the uses of all sessions. */
  readonly useNumber: number;
  readonly slots: ReadonlyMap<number, SlotResult>;
}
