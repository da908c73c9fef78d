/**
 * Client sessions, which make writes exactly-once at a constant cost (Raft thesis §6.3).
 *
 * A session has numbered slots, and each slot carries one write at a time. The idempotency key of a
 * session write is `<session>.<slot>.<sequence>`. A higher sequence number acknowledges the slot's
 * previous write, so the cluster keeps one result per slot.
 *
 * Deviation: the thesis acknowledges with one number per session. One slow or abandoned write would
 * then retain the results of all later ones. `test/client/calls/sessions.test.ts` covers that case.
 */
import { SESSION_SLOTS } from "./limits";

/** The number of random base64url characters in a session ID. */
export const SESSION_NONCE_LENGTH = 11;

const PREFIX = "bs1-";
const SESSION_ID = /^bs1-\d{1,16}-[\w-]{11}$/;
const SEQUENCE_DIGITS_MAX = 15;
const ZERO = "0".charCodeAt(0);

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

/** The writes of a batch share a session, so its ID is checked and hashed only once. */
let lastSession = sessionId(0, "-".repeat(SESSION_NONCE_LENGTH));

/** Returns null for an ordinary idempotency key. The result determines the effect of an entry. */
export function parseSessionKey(key: string): SessionKey | null {
  const slotAt = key.indexOf(".") + 1;
  const sequenceAt = key.indexOf(".", slotAt) + 1;
  if (sequenceAt === 0 || key.length - sequenceAt > SEQUENCE_DIGITS_MAX) return null;
  if (slotAt - 1 !== lastSession.length || !key.startsWith(lastSession)) {
    const session = key.slice(0, slotAt - 1);
    if (!SESSION_ID.test(session)) return null;
    lastSession = session;
  }
  const slot = readDecimal(key, slotAt, sequenceAt - 1);
  const sequence = readDecimal(key, sequenceAt, key.length);
  return slot < SESSION_SLOTS && sequence >= 1 ? { session: lastSession, slot, sequence } : null;
}

/** Returns NaN unless the text from `start` to `end` is a number without leading zeros. */
function readDecimal(text: string, start: number, end: number): number {
  let value = end > start ? 0 : Number.NaN;
  for (let at = start; at < end; at++) {
    const digit = text.charCodeAt(at) - ZERO;
    if (digit < 0 || digit > 9 || (value === 0 && at > start)) return Number.NaN;
    value = 10 * value + digit;
  }
  return value;
}
