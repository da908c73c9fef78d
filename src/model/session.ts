/**
 * Client sessions, which make writes exactly-once at a constant cost (Raft thesis §6.3).
 *
 * A session has numbered slots, and each slot carries one write at a time. The idempotency key of a
 * session write is `<session>.<slot>.<sequence>`. A higher sequence number acknowledges the slot's
 * previous write, so the cluster keeps one result per slot.
 *
 * Deviation: the thesis acknowledges with one number per session. One slow or abandoned write would
 * then retain the results of all later ones. `test/client/sessions.test.ts` covers that case.
 */
import { SESSION_SLOTS } from "./limits";

/** The number of random base64url characters in a session ID. */
export const SESSION_NONCE_LENGTH = 11;

const PREFIX = "bs1-";
const SESSION_KEY = /^(bs1-\d{1,16}-[\w-]{11})\.(0|[1-9]\d{0,3})\.([1-9]\d{0,14})$/;

/** The parts of a session write's idempotency key. */
export interface SessionKey {
  readonly session: string;
  readonly slot: number;
  /** Starts at 1 and may skip numbers. */
  readonly sequence: number;
}

/**
 * Builds the ID of the session that the entry at `index` opens. The index makes it unique within a
 * log. The nonce makes it unguessable and unique across clusters and restores.
 */
export const sessionId = (index: number, nonce: string): string => `${PREFIX}${index}-${nonce}`;

export const formatSessionKey = ({ sequence, session, slot }: SessionKey): string =>
  `${session}.${slot}.${sequence}`;

/** Returns null for an ordinary idempotency key. The result determines the effect of an entry. */
export function parseSessionKey(key: string): SessionKey | null {
  const [, session, slot, sequence] = (key.startsWith(PREFIX) && SESSION_KEY.exec(key)) || [];
  if (session === undefined || Number(slot) >= SESSION_SLOTS) return null;
  return { session, slot: Number(slot), sequence: Number(sequence) };
}
