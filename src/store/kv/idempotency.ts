/**
 * The first answers to commands with an idempotency key: a retry gets the same answer and has no
 * second effect. The table is replicated state, so what it keeps depends on the entries alone.
 */

import type { ByteReader } from "../../codec/byte-reader";
import type { ByteWriter } from "../../codec/byte-writer";
import { encodeCommand, type ShortCommand, type StoredCommand } from "../../codec/commands";
import { type AccessTable, areRelated } from "../../model/access";
import type { Account } from "../../model/account";
import type { CommandResult } from "../../model/command";
import { TXN_REFUSALS } from "../../model/txn";
import { leaseId, logIndex, revision, term } from "../../model/types";
import { Hash128 } from "./hash-128";
import { readOwner, readText, writeOwner, writeText } from "./item-bytes";
import type { Fingerprint, RememberedAnswer } from "./remembered-answer";
import { detailOf, RESULT_KINDS } from "./state-hash";

/** An answer is kept until it is older than the one *and* has more behind it than the other. */
export interface IdempotencyLimits {
  /** By the times of the entries, which only a leader advances. Units: ms. */
  readonly ageMsMin: number;
  /** How many newer keys. */
  readonly newerKeysMin: number;
  /**
   * How many answers one entry may remove, so that no entry is slow after a pause. More than the
   * one that an entry can add, so that the table shrinks.
   */
  readonly evictionsPerEntryMax: number;
}

/** The same on every node, hence not a setting. */
export const IDEMPOTENCY_LIMITS: IdempotencyLimits = {
  ageMsMin: 10 * 60 * 1000,
  newerKeysMin: 100_000,
  evictionsPerEntryMax: 4,
};

interface Link extends RememberedAnswer {
  newer: Link | null;
}

const NO_ANSWERS: readonly RememberedAnswer[] = [];

export class IdempotencyTable {
  /** How many answers there are. */
  size = 0;
  /** Several accounts can use one key. Their answers are in the order of their entries. */
  readonly #byKey = new Map<string, Link[]>();
  #oldest: Link | null = null;
  #newest: Link | null = null;

  constructor(readonly limits: IdempotencyLimits = IDEMPOTENCY_LIMITS) {}

  get(key: string): readonly RememberedAnswer[] {
    return this.#byKey.get(key) ?? NO_ANSWERS;
  }

  /** Remembers an answer. Its owner must not have one with the same key. */
  add(answer: RememberedAnswer): void {
    const { key, owner, fingerprint, timeMs, result } = answer;
    const link: Link = { key, owner, fingerprint, timeMs, result, newer: null };
    if (this.#newest === null) this.#oldest = link;
    else this.#newest.newer = link;
    this.#newest = link;
    const earlier = this.#byKey.get(key);
    if (earlier === undefined) this.#byKey.set(key, [link]);
    else earlier.push(link);
    this.size++;
  }

  /** Lets go, oldest first, of what need not be kept at `nowMs`; tells of each. */
  evict(nowMs: number, onEvicted: (answer: RememberedAnswer) => void): void {
    for (let count = 0; count < this.limits.evictionsPerEntryMax; count++) {
      const oldest = this.#oldest;
      if (oldest === null || !this.#mayEvict(oldest, nowMs)) return;
      this.#oldest = oldest.newer;
      if (this.#oldest === null) this.#newest = null;
      const sameKey = this.#byKey.get(oldest.key) ?? [];
      if (sameKey.length > 1) sameKey.shift();
      else this.#byKey.delete(oldest.key);
      this.size--;
      onEvicted(oldest);
    }
  }

  /**
   * The answers that are in the table now, oldest first, also after later changes: a removed link
   * keeps its reference to the next one.
   */
  cut(): Iterable<RememberedAnswer> {
    const oldest = this.#oldest;
    const newest = this.#newest;
    return {
      *[Symbol.iterator]() {
        for (let link = oldest; link !== null; link = link.newer) {
          yield link;
          if (link === newest) return;
        }
      },
    };
  }

  #mayEvict(oldest: RememberedAnswer, nowMs: number): boolean {
    const newerKeys = this.size - 1;
    return newerKeys >= this.limits.newerKeysMin && nowMs - oldest.timeMs > this.limits.ageMsMin;
  }
}

/** Hashes everything in a command but its idempotency key. */
export function fingerprintOf(command: StoredCommand): Fingerprint {
  const hash = new Hash128().text(command.op);
  if (command.op === "set" || command.op === "delete") hashWrite(hash, command);
  else hash.bytes(encodeCommand({ ...command, idempotencyKey: null }));
  const { a, b, c, d } = hash.finish();
  return { a, b, c, d };
}

function hashWrite(hash: Hash128, command: ShortCommand): void {
  const { condition } = command;
  hash.key(command.key);
  if (condition === null) hash.numbers(0, 0);
  else if (condition === "absent") hash.numbers(1, 0);
  else hash.numbers(2, condition);
  if (command.op === "set") hash.value(command.value);
}

/**
 * What the earlier uses of an idempotency key mean for a command: the answer to repeat, a mismatch,
 * or null if the command is new. `account` is undefined where answers have no owner.
 *
 * An identical command is a retry whichever account sends it, so it is never applied twice. That
 * reveals nothing to an unrelated account, because it must have the rights to the same keys. A
 * grant names no keys, so it is a retry only for an account that is related to the lease's owner.
 *
 * A different command is a mismatch only if the key was used without an owner or by a related
 * account. An administrator is related to most accounts, but none of them can use up its keys.
 */
export function findEarlierUse(
  answers: readonly RememberedAnswer[],
  { fingerprint, isGrant }: { readonly fingerprint: Fingerprint; readonly isGrant: boolean },
  access: AccessTable,
  account: Account | undefined,
): RememberedAnswer | "mismatch" | null {
  let found: RememberedAnswer | "mismatch" | null = null;
  for (const answer of answers) {
    const { owner } = answer;
    const isOwn = account === undefined || owner === null || owner === account.name;
    const other = isOwn ? undefined : access.named(owner);
    const isRelated = account !== undefined && other !== undefined && areRelated(account, other);
    if (!sameFingerprint(answer.fingerprint, fingerprint)) {
      if (isOwn || (isRelated && account.cluster !== "administer")) found ??= "mismatch";
    } else if (isOwn) {
      return answer;
    } else if (!isGrant || isRelated || other === undefined) {
      if (found === null || found === "mismatch") found = answer;
    }
  }
  return found;
}

export const sameFingerprint = (one: Fingerprint, other: Fingerprint): boolean =>
  one.a === other.a && one.b === other.b && one.c === other.c && one.d === other.d;

/**
 * Writes a remembered answer: key · fingerprint · timeMs · kind of result · revision · term ·
 * index · detail, a transaction's path, and the owner.
 */
export function writeAnswer(writer: ByteWriter, answer: RememberedAnswer, level: number): void {
  const { fingerprint, key, result, timeMs } = answer;
  writeText(writer, key);
  writer
    .u32(fingerprint.a)
    .u32(fingerprint.b)
    .u32(fingerprint.c)
    .u32(fingerprint.d)
    .f64(timeMs)
    .u8(RESULT_KINDS.indexOf(result.kind))
    .varint(result.revision)
    .varint(result.term)
    .varint(result.index)
    .longVarint(detailOf(result));
  if (result.kind === "txn") writeText(writer, result.path);
  writeOwner(writer, answer.owner, level);
}

/** Errors: `MalformedError`. */
export function readAnswer(reader: ByteReader, level: number): RememberedAnswer {
  const key = readText(reader);
  // As the hash leaves them: signed.
  const word = () => reader.u32() | 0;
  const fingerprint = { a: word(), b: word(), c: word(), d: word() };
  const timeMs = reader.f64();
  const result = readResult(reader);
  return { key, fingerprint, timeMs, result, owner: readOwner(reader, level) };
}

function readResult(reader: ByteReader): CommandResult {
  const kind = RESULT_KINDS[reader.u8()] ?? reader.fail("unknown kind of answer");
  const decision = {
    revision: revision(reader.varint()),
    term: term(reader.varint()),
    index: logIndex(reader.varint()),
  };
  if (kind === "granted") return { kind, lease: leaseId(reader.longVarint()), ...decision };
  const detail = reader.varint();
  switch (kind) {
    case "set":
    case "idempotencyMismatch":
    case "accessChanged":
      return { kind, ...decision };
    case "deleted":
      return { kind, deleted: detail === 1, ...decision };
    case "preconditionFailed":
      return { kind, modRevision: revision(detail), ...decision };
    case "txn":
      return { kind, changes: detail, path: readText(reader), ...decision };
    case "refused": {
      const reason = TXN_REFUSALS[detail] ?? reader.fail(`unknown reason ${detail}`);
      return { kind, reason, ...decision };
    }
    case "compacted":
      return { kind, compactedRevision: revision(detail), ...decision };
    case "levelRaised":
    case "renewed":
    case "revoked":
      return reader.fail("an answer to a command that has no idempotency key");
  }
}
