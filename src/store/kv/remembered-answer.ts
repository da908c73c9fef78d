/** What the state keeps of a command with an idempotency key, to answer its retries. */
import type { Owner } from "../../model/account";
import type { CommandResult } from "../../model/command";

/**
 * 128 bits of a request in four words. Two requests under one idempotency key that differ have the
 * same fingerprint with a chance of about 2^-128.
 */
export interface Fingerprint {
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;
}

/** What is kept of a command. */
export interface RememberedAnswer {
  /** The idempotency key. */
  readonly key: string;
  readonly owner: Owner;
  /** Of the command, so that the key's use for another one is noticed. */
  readonly fingerprint: Fingerprint;
  /** The entry's time. */
  readonly timeMs: number;
  readonly result: CommandResult;
}
