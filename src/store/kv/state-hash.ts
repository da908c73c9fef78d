/**
 * A running hash of the applied state, by which nodes compare themselves: after the same entry it
 * is the same everywhere, or a node has gone wrong.
 *
 * It is the sum of one hash per key, lease and remembered answer, and one of the accounts. A chain
 * over the log's commands would only show that two logs agree, which Raft already promises. The sum
 * is over what the projection really holds, and an item that goes is hashed anew from what was
 * stored: a wrong value, a wrong revision, a forgotten delete or a value that somebody changed in
 * place all show. And since it knows nothing of how the state came about, a state that was built
 * otherwise (from a snapshot) can be held against it.
 */

import { encodeAccess } from "../../codec/access";
import type { AccessTable } from "../../model/access";
import type { Owner } from "../../model/account";
import type { CommandResult } from "../../model/command";
import { TXN_REFUSALS } from "../../model/txn";
import { type LogIndex, NO_LEASE, type Revision, type Term } from "../../model/types";
import { Hash128 } from "./hash-128";
import type { ItemFields } from "./item-bytes";
import type { Slot } from "./item-memory";
import type { Lease } from "./leases";
import type { RememberedAnswer } from "./remembered-answer";

/** Tells the sorts of member apart. */
const ITEM = 1;
const ANSWER = 2;
const LEASE = 3;
const ACCESS = 4;

/** The kinds of results by their numbers, which never change. */
export const RESULT_KINDS = [
  "set",
  "deleted",
  "preconditionFailed",
  "idempotencyMismatch",
  "txn",
  "refused",
  "compacted",
  "levelRaised",
  "granted",
  "renewed",
  "revoked",
  "accessChanged",
] as const;

/** What a digest covers beside keys and answers. */
export interface StateMarks {
  readonly revision: Revision;
  readonly index: LogIndex;
  readonly term: Term;
  /** null below the level from which on there is one. */
  readonly history: {
    readonly level: number;
    readonly events: number;
    readonly compactedRevision: Revision;
    readonly eventsFrom: Revision;
  } | null;
}

/** Hashes added up, modulo 2^64 in two words: their order does not count. */
export class HashSum {
  #low = 0;
  #high = 0;

  get low(): number {
    return this.#low;
  }
  get high(): number {
    return this.#high;
  }

  /** `sign` is -1 for a hash that goes. */
  add({ a, b }: Hash128, sign: 1 | -1 = 1): void {
    this.#low = (this.#low + sign * a) | 0;
    this.#high = (this.#high + sign * b) | 0;
  }
  equals({ high, low }: HashSum): boolean {
    return this.#low === low && this.#high === high;
  }
  /** Adds all that the other one holds. */
  join({ high, low }: HashSum): this {
    this.#low = (this.#low + low) | 0;
    this.#high = (this.#high + high) | 0;
    return this;
  }
  copy(): HashSum {
    return new HashSum().join(this);
  }
}

export class StateHash {
  readonly #items = new HashSum();
  readonly answers = new HashSum();
  /** Of leases and accounts. */
  readonly #others = new HashSum();
  /** What a scrub has read, and the slots from the next to the last that it has still to read. */
  #read = new HashSum();
  #next: Slot = 1;
  #last: Slot = 0;

  /** `sign` is -1 for an item that goes. */
  addItem(item: ItemFields, slot: Slot, sign: 1 | -1 = 1): void {
    const hash = hashItem(item);
    this.#items.add(hash, sign);
    if (slot < this.#next || slot > this.#last) this.#read.add(hash, sign);
  }
  addAnswer(answer: RememberedAnswer): void {
    this.answers.add(hashAnswer(answer));
  }
  removeAnswer(answer: RememberedAnswer): void {
    this.answers.add(hashAnswer(answer), -1);
  }

  addLease(lease: Lease): void {
    this.#others.add(hashLease(lease));
  }
  removeLease(lease: Lease): void {
    this.#others.add(hashLease(lease), -1);
  }

  replaceAccess(before: AccessTable, after: AccessTable): void {
    if (before.index > 0) this.#others.add(hashAccess(before), -1);
    if (after.index > 0) this.#others.add(hashAccess(after));
  }

  /** Of all members. */
  get sum(): HashSum {
    return this.#items.copy().join(this.answers).join(this.#others);
  }

  /** Begins to read all items again: see `StateScrub`. */
  readAgain(lastSlot: Slot): void {
    this.#read = new HashSum();
    this.#next = 1;
    this.#last = lastSlot;
  }
  get nextToRead(): Slot {
    return this.#next;
  }
  /** Whether all items have been read. */
  get isRead(): boolean {
    return this.#next > this.#last;
  }
  /** Whether those that were read are those that were written. */
  get isTrue(): boolean {
    return this.#read.equals(this.#items);
  }
  /** The next slot holds this item. */
  read(item: ItemFields): void {
    this.#read.add(hashItem(item));
    this.#next++;
  }
  /** The next slot holds none. */
  pass(): void {
    this.#next++;
  }
}

/** A number whose low 53 bits are all that is hashed, with the others folded into them. */
const folded = (value: number | bigint): number =>
  typeof value === "number" ? value : Number(BigInt.asUintN(53, value ^ (value >> 53n)));

export function hashItem(item: ItemFields): Hash128 {
  const hash = new Hash128()
    .numbers(ITEM, item.version)
    .numbers(item.createRevision, item.modRevision)
    .within(item.view, item.keyStart, item.keyEnd)
    .valueWithin(item.kind, item.view, item.valueStart, item.valueEnd);
  if (item.lease !== NO_LEASE) hash.numbers(folded(item.lease), 0);
  return hash.finish();
}

/** Hashes without an owner are the same as in releases that had no owners. */
const finishOwned = (hash: Hash128, owner: Owner): Hash128 =>
  (owner === null ? hash : hash.text(owner)).finish();

export const hashLease = ({ deadlineMs, id, owner, ttlMs }: Lease): Hash128 =>
  finishOwned(new Hash128().numbers(LEASE, folded(id)).numbers(ttlMs, deadlineMs), owner);

export const hashAccess = ({ access, index }: AccessTable): Hash128 =>
  new Hash128().numbers(ACCESS, index).bytes(encodeAccess(access)).finish();

export function hashAnswer({ fingerprint, key, owner, result, timeMs }: RememberedAnswer): Hash128 {
  const hash = new Hash128()
    .numbers(ANSWER, timeMs)
    .numbers(result.index, result.term)
    .numbers(result.revision, RESULT_KINDS.indexOf(result.kind))
    .numbers(folded(detailOf(result)), 0)
    .numbers(fingerprint.a >>> 0, fingerprint.b >>> 0)
    .numbers(fingerprint.c >>> 0, fingerprint.d >>> 0)
    .text(key);
  return finishOwned(hash, owner);
}

/** 64 bits in hex: the sum, and how far the log and the store's own count have come. */
export function digestOf(sum: HashSum, { history, index, revision, term }: StateMarks): string {
  const hash = new Hash128()
    .numbers(sum.low >>> 0, sum.high >>> 0)
    .numbers(index, term)
    .numbers(revision, 0);
  if (history !== null) {
    hash
      .numbers(history.level, history.events)
      .numbers(history.compactedRevision, history.eventsFrom);
  }
  const { a, b } = hash.finish();
  return hex(a) + hex(b);
}

/** What a result says beyond its kind and its decision. */
export function detailOf(result: CommandResult): number | bigint {
  switch (result.kind) {
    case "deleted":
      return result.deleted ? 1 : 0;
    case "preconditionFailed":
      return result.modRevision;
    case "txn":
      return result.changes;
    case "compacted":
      return result.compactedRevision;
    case "refused":
      return TXN_REFUSALS.indexOf(result.reason);
    case "granted":
      return result.lease;
    case "set":
    case "idempotencyMismatch":
    case "levelRaised":
    case "renewed":
    case "revoked":
    case "accessChanged":
      return 0;
  }
}

const hex = (word: number): string => (word >>> 0).toString(16).padStart(8, "0");
