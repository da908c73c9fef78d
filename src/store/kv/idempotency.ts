/**
 * Caches the results of commands with an idempotency key, so that a retry gets the original result
 * and is not applied again. The table is replicated state, so its contents depend only on the log.
 */

import type { ByteReader } from "../../codec/byte-reader";
import type { ByteWriter } from "../../codec/byte-writer";
import { encodeCommand, type ShortCommand, type StoredCommand } from "../../codec/commands";
import type { Principal } from "../../model/access";
import { type AccessTable, areRelated } from "../../model/access";
import type { CommandResult } from "../../model/command";
import { TXN_REFUSALS } from "../../model/txn";
import { leaseId, logIndex, revision, term } from "../../model/types";
import type { CachedResult, Fingerprint } from "./cached-result";
import { Hash128 } from "./hash-128";
import { readOwner, readText, writeOwner, writeText } from "./item-bytes";
import { RESULT_KINDS, resultDetail } from "./state-hash";

/** A result is evicted only when it exceeds both `ageMsMin` and `newerKeysMin`. */
export interface IdempotencyLimits {
  /** Minimum retention, measured with the timestamps of log entries. */
  readonly ageMsMin: number;
  /** A result is retained until at least this many newer ones exist. */
  readonly newerKeysMin: number;
  /**
   * Maximum number of evictions per entry, which keeps entries fast after an idle period. It must
   * exceed the one result that an entry can add, so that the table shrinks.
   */
  readonly evictionsPerEntryMax: number;
  /** The default is `SESSION_LIMITS`. */
  readonly sessions?: SessionLimits;
}

/** A session expires only when it exceeds both `idleMsMin` and `newerUsesMin`. */
export interface SessionLimits {
  /** Minimum retention after its last use, measured with the timestamps of log entries. */
  readonly idleMsMin: number;
  /** It is retained until other sessions have been opened or written to this many times. */
  readonly newerUsesMin: number;
  readonly sessionsMax: number;
}

/** These are not configurable, because they must be equal on all nodes. */
export const IDEMPOTENCY_LIMITS: IdempotencyLimits = {
  ageMsMin: 10 * 60 * 1000,
  newerKeysMin: 100_000,
  evictionsPerEntryMax: 4,
};

/** The results that one `evictResults` command evicts. It must be equal on all nodes. */
export const EXPIRED_EVICTIONS_MAX = 2000;

interface ListNode extends CachedResult {
  newer: ListNode | null;
}

const NO_RESULTS: readonly CachedResult[] = [];

export class IdempotencyTable {
  /** The number of cached results. */
  size = 0;
  /** Several accounts can use the same key. Their results are in log order. */
  readonly #byKey = new Map<string, ListNode[]>();
  #oldest: ListNode | null = null;
  #newest: ListNode | null = null;

  constructor(readonly limits: IdempotencyLimits = IDEMPOTENCY_LIMITS) {}

  get(key: string): readonly CachedResult[] {
    return this.#byKey.get(key) ?? NO_RESULTS;
  }

  /** Caches a result. Its owner must not already have one with the same key. */
  add(cached: CachedResult): void {
    const { key, owner, fingerprint, timeMs, result } = cached;
    const link: ListNode = { key, owner, fingerprint, timeMs, result, newer: null };
    if (this.#newest === null) this.#oldest = link;
    else this.#newest.newer = link;
    this.#newest = link;
    const earlier = this.#byKey.get(key);
    if (earlier === undefined) this.#byKey.set(key, [link]);
    else earlier.push(link);
    this.size++;
  }

  /** Evicts expired results, oldest first, and calls `onEvicted` for each. */
  evict(nowMs: number, onEvicted: (cached: CachedResult) => void): void {
    for (let count = 0; count < this.limits.evictionsPerEntryMax; count++) {
      const oldest = this.#oldest;
      if (oldest === null || !this.#mayEvict(oldest, nowMs)) return;
      this.#removeOldest(oldest);
      onEvicted(oldest);
    }
  }

  /** Whether the oldest result has reached the minimum age. */
  hasExpired(nowMs: number): boolean {
    return this.#oldest !== null && nowMs - this.#oldest.timeMs > this.limits.ageMsMin;
  }

  /** Like `evict`, but by age alone and up to `EXPIRED_EVICTIONS_MAX` results. */
  evictExpired(nowMs: number, onEvicted: (cached: CachedResult) => void): void {
    for (let count = 0; count < EXPIRED_EVICTIONS_MAX; count++) {
      const oldest = this.#oldest;
      if (oldest === null || !this.hasExpired(nowMs)) return;
      this.#removeOldest(oldest);
      onEvicted(oldest);
    }
  }

  #removeOldest(oldest: ListNode): void {
    this.#oldest = oldest.newer;
    if (this.#oldest === null) this.#newest = null;
    const sameKey = this.#byKey.get(oldest.key) ?? [];
    if (sameKey.length > 1) sameKey.shift();
    else this.#byKey.delete(oldest.key);
    this.size--;
  }

  /**
   * Returns the current results, oldest first. Later changes do not affect the view, because an
   * evicted node keeps its link to the next one.
   */
  view(): Iterable<CachedResult> {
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

  #mayEvict(oldest: CachedResult, nowMs: number): boolean {
    const newerKeys = this.size - 1;
    return newerKeys >= this.limits.newerKeysMin && nowMs - oldest.timeMs > this.limits.ageMsMin;
  }
}

/** Hashes everything in a command but its idempotency key and `after`, which a retry may drop. */
export function computeFingerprint(command: StoredCommand): Fingerprint {
  const hash = new Hash128().text(command.op);
  if (command.op === "set" || command.op === "delete") hashWrite(hash, command);
  else if (command.op !== "txn") hash.bytes(encodeCommand({ ...command, idempotencyKey: null }));
  else hash.bytes(encodeCommand({ ...command, idempotencyKey: null, after: undefined }));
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
 * Classifies a command by the earlier uses of its idempotency key. Returns the cached result for a
 * retry, "mismatch" for a conflicting use, or null for a new command. `account` is undefined if
 * results have no owners.
 *
 * An identical command is a retry whichever account sends it, so it is never applied twice. This
 * leaks nothing, because the account needs rights to the same keys. A grant names no keys, so it is
 * a retry only for an account that is related to the lease's owner.
 *
 * A different command is a mismatch only if the key was used without an owner or by a related
 * account. Administrators are exempt from the latter, because they are related to most accounts.
 */
export function findEarlierUse(
  cachedResults: readonly CachedResult[],
  { fingerprint, isGrant }: { readonly fingerprint: Fingerprint; readonly isGrant: boolean },
  access: AccessTable,
  account: Principal | undefined,
): CachedResult | "mismatch" | null {
  let found: CachedResult | "mismatch" | null = null;
  for (const cached of cachedResults) {
    const { owner } = cached;
    const isOwn = account === undefined || owner === null || owner === account.name;
    const other = isOwn ? undefined : access.named(owner);
    const isRelated = account !== undefined && other !== undefined && areRelated(account, other);
    if (!sameFingerprint(cached.fingerprint, fingerprint)) {
      if (isOwn || (isRelated && account.cluster !== "administer")) found ??= "mismatch";
    } else if (isOwn) {
      return cached;
    } else if (!isGrant || isRelated || other === undefined) {
      if (found === null || found === "mismatch") found = cached;
    }
  }
  return found;
}

export const sameFingerprint = (one: Fingerprint, other: Fingerprint): boolean =>
  one.a === other.a && one.b === other.b && one.c === other.c && one.d === other.d;

/** A flag in the kind byte of a cached result. */
const HAS_RETURNED = 0x80;

/**
 * Encodes a cached result: key, fingerprint, timeMs, result kind, revision, term, index, detail,
 * the path and any returned numbers if it is a transaction, and the owner.
 */
export function writeCachedResult(writer: ByteWriter, cached: CachedResult, level: number): void {
  const { fingerprint, key, result, timeMs } = cached;
  const returned = result.kind === "txn" ? result.returned : undefined;
  writeText(writer, key);
  writer
    .u32(fingerprint.a)
    .u32(fingerprint.b)
    .u32(fingerprint.c)
    .u32(fingerprint.d)
    .f64(timeMs)
    .u8(RESULT_KINDS.indexOf(result.kind) | (returned === undefined ? 0 : HAS_RETURNED))
    .varint(result.revision)
    .varint(result.term)
    .varint(result.index)
    .longVarint(resultDetail(result));
  if (result.kind === "txn") writeText(writer, result.path);
  if (returned !== undefined) {
    writer.varint(returned.length);
    for (const value of returned) writer.f64(value);
  }
  writeOwner(writer, cached.owner, level);
}

/** Throws `MalformedError`. */
export function readCachedResult(reader: ByteReader, level: number): CachedResult {
  const key = readText(reader);
  // `Hash128` produces signed words.
  const word = () => reader.u32() | 0;
  const fingerprint = { a: word(), b: word(), c: word(), d: word() };
  const timeMs = reader.f64();
  const result = readResult(reader);
  return { key, fingerprint, timeMs, result, owner: readOwner(reader, level) };
}

function readResult(reader: ByteReader): CommandResult {
  const kindByte = reader.u8();
  const kind = RESULT_KINDS[kindByte & ~HAS_RETURNED] ?? reader.fail("unknown kind of result");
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
    case "txn": {
      const result = { kind, changes: detail, path: readText(reader), ...decision };
      if ((kindByte & HAS_RETURNED) === 0) return result;
      return { ...result, returned: reader.items(() => reader.f64(), reader.varint()) };
    }
    case "refused": {
      const reason = TXN_REFUSALS[detail] ?? reader.fail(`unknown reason ${detail}`);
      return { kind, reason, ...decision };
    }
    case "compacted":
      return { kind, compactedRevision: revision(detail), ...decision };
    case "levelRaised":
    case "renewed":
    case "revoked":
    case "sessionOpened":
    case "alarmSet":
      return reader.fail("a cached result of a command that cannot have an idempotency key");
  }
}
