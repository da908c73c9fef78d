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
