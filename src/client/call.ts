/** What a call is: what it asks, when it may be asked again, and what it comes to. */

import type { Shape } from "./checks";
import type { Exchange } from "./exchange";

/** What every call takes. */
export interface CallOptions {
  /** How long all its tries may take together. Units: ms. */
  readonly timeoutMs?: number | undefined;
  /** Ends the call with `aborted`. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * When a call is made again: a `read` whenever that may help; a `repeatable` one, too, for a second
 * time changes nothing; one that is to happen `once` only where it certainly has not.
 */
export type Repetition = "read" | "repeatable" | "once";

/** One try: whom to ask, and how long the node may take. */
export interface Attempt {
  readonly endpoint: string;
  readonly exchange: Exchange;
  /** As a query says it. */
  readonly timeout: string;
}

/** What a route answered. */
export interface Reply {
  /** Of a success; of a failure null. */
  readonly data: unknown;
  /** Of a failure: its JSON, or its text where that is none. */
  readonly error: unknown;
  readonly response: Response;
}

/** A call of the API, whoever answers it. */
export interface Call<Data> {
  readonly repetition: Repetition;
  /** With writes: what makes a second try of theirs the same one. */
  readonly idempotencyKey?: string;
  /** One try may take all the time there is: the work itself takes long. */
  readonly isLong?: boolean;
  /** A route that is requested first, so that a long try is not spent on a node that fails it. */
  readonly probe?: "/livez" | "/readyz";
  /** Whether a 401 or 403 is final only after every endpoint was tried. */
  readonly confirmsDenial?: boolean;
  /** What the answer's data must look like: anybody may answer 200. */
  readonly shape: Shape<Data>;
  readonly send: (attempt: Attempt) => Promise<Reply>;
}

/** What came of a call. */
export interface Answer<Data> {
  readonly data: Data;
  readonly response: Response;
}
