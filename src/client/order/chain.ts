/**
 * Lets several calls on one key share a batch and still take effect in order. Otherwise, each write
 * of a hot key would wait for the response to the one before it.
 *
 * Such calls form a chain. Each is a line of the batch, and its `after` names the idempotency key
 * of the previous one:
 *
 *     {"set":"a","value":1,"idempotency_key":"k1"}
 *     {"set":"a","value":2,"idempotency_key":"k2","after":"k1"}
 *     {"set":"a","value":3,"idempotency_key":"k3","after":"k2"}
 *
 * The cluster refuses a line unless the one that it names was executed. So the order holds however
 * the lines are split, delayed or retried. A refused call waits for the earlier ones again.
 */
import { BATCH_LENGTH_MAX, BATCH_OPERATIONS_MAX } from "../model/limits";

/** The characters that a line needs for its idempotency key, `after` and its timeout. */
const LINE_OVERHEAD = 160;

interface Measurable {
  /** Returns the length of the call's line. A call without a length cannot be part of a chain. */
  readonly measureLine: (() => number | null) | null;
}

export interface Chain<Member> {
  readonly members: [Member, ...Member[]];
  /** The characters of its lines. Most chains have one call, so it is 0 until there are two. */
  length: number;
  /** Whether calls can still join. False once its batch is being sent. */
  isOpen: boolean;
}

export const startChain = <Member>(first: Member): Chain<Member> => ({
  members: [first],
  length: 0,
  isOpen: true,
});

/** Appends a call, unless the chain would then exceed one batch. Returns whether it did. */
export function appendIfFits<Member extends Measurable>(
  chain: Chain<Member>,
  call: Member,
): boolean {
  const { members } = chain;
  if (members.length === BATCH_OPERATIONS_MAX) return false;
  const lengthBefore = members.length === 1 ? lengthOf(members[0]) : chain.length;
  const length = lengthBefore + lengthOf(call);
  if (length > BATCH_LENGTH_MAX) return false;
  chain.length = length;
  members.push(call);
  return true;
}

const lengthOf = (call: Measurable): number =>
  (call.measureLine?.() ?? Number.POSITIVE_INFINITY) + LINE_OVERHEAD;
