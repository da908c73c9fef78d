/**
 * What a call throws when it is not answered as asked: a `ClientError`, told apart by its `code`.
 * Codes of the API mean what they mean there; six more are the client's own.
 */

import type { Outcome, RequestErrorCode } from "../model/errors";
import type { Staleness } from "./answers";

/** What can go wrong before a node has answered, or with what it answered. */
type OwnErrorCode =
  /** No endpoint could be connected to: nothing has left this process. */
  | "unreachable"
  /** The request left, and the connection broke or the time was up. */
  | "no_answer"
  /** What answered speaks no Balsa, or a newer one. */
  | "unexpected_answer"
  /** An endpoint belongs to another cluster than the one that answered first. */
  | "wrong_cluster"
  /** The caller's own signal ended the call. */
  | "aborted"
  /** The value that was read does not fit the caller's schema. */
  | "invalid_value";

export type ClientErrorCode = RequestErrorCode | OwnErrorCode;

/** What every error says. */
export interface ClientErrorFacts {
  /** What happened and to what, in one sentence. */
  readonly detail: string;
  /** What became of the write, all tries considered; null for reads. */
  readonly outcome: Outcome;
  /** Whether the same call may simply be made again. */
  readonly retryable: boolean;
  /** Who was asked last; null where nobody was. */
  readonly endpoint: string | null;
  /** The HTTP status of the last answer; null where there was none. */
  readonly status: number | null;
  /** With writes: under this key another call finds out, or finishes, what this one began. */
  readonly idempotencyKey?: string;
}

/** What a schema finds wrong with a value. */
export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

interface OwnFacts {
  /** How old that news may be. */
  readonly key_not_found: { readonly staleness: Staleness };
  /** The key's present revision, 0 where absent. */
  readonly precondition_failed: { readonly currentRevision: number };
  /** How long the node asks to be left alone. */
  readonly overloaded: { readonly retryAfterMs: number };
  /** The holder's key and token. */
  readonly lock_held: { readonly holder?: string; readonly token?: number };
  /** The oldest revision that can be read, where one was asked for. */
  readonly compacted: { readonly compactedRevision?: number };
  /** What the schema found. */
  readonly invalid_value: { readonly issues: readonly SchemaIssue[] };
  /** In bytes; absent where the node hung up before it had looked. */
  readonly too_large: { readonly limit?: number; readonly actual?: number };
}
type FactsOf<Code extends ClientErrorCode> = ClientErrorFacts &
  (Code extends keyof OwnFacts ? OwnFacts[Code] : unknown);

/** One kind of failure. `ClientError` is the union of them all. */
export class BalsaError<Code extends ClientErrorCode> extends Error {
  override readonly name = "BalsaError";
  constructor(
    readonly code: Code,
    readonly facts: FactsOf<Code>,
  ) {
    super(facts.detail);
  }
}

/** Everything that a call throws: `switch (error.code)` narrows the facts. */
export type ClientError = { [Code in ClientErrorCode]: BalsaError<Code> }[ClientErrorCode];
/** The same class, for `error instanceof ClientError`. */
export const ClientError = BalsaError as abstract new (...facts: never[]) => ClientError;

/** Whether `error` came out of a call; with `code`, whether it is that one. */
export function isClientError(error: unknown): error is ClientError;
export function isClientError<Code extends ClientErrorCode>(
  error: unknown,
  code: Code,
): error is Extract<ClientError, { readonly code: Code }>;
export function isClientError(error: unknown, code?: ClientErrorCode): boolean {
  // By name: a program may have a copy of this package for `import` and one for `require`.
  const isOne = error instanceof Error && error.name === "BalsaError" && "code" in error;
  return isOne && (code === undefined || error.code === code);
}
