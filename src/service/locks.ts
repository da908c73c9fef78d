/**
 * Locks and elections, by the recipe of etcd's clients, so that both exclude each other: whoever
 * wants `name` sets the key `name/LEASE`, and the key that was created first holds it. Each waits
 * for the end of the one before, so that an end wakes only the next. The fencing token is the
 * revision that created the key: it grows from holder to holder. Other keys under the name
 * are never listed, changed or deleted.
 */
import type { NodeHandle } from "../actors/node-handle";
import { invalidRequest, notFound } from "../model/errors";
import { KEY_BYTES_MAX } from "../model/limits";
import type { Operation } from "../model/txn";
import { type Key, leaseId, NO_LEASE, type Revision, revision, type Value } from "../model/types";
import type { Watch, WatchMessage } from "../model/watch";
import { decidedAs } from "./decisions";
import {
  type HeldLock,
  LockAttempt,
  type LockOptions,
  type LockWish,
  realTime,
  type WaitClock,
} from "./lock-attempt";
import { entriesOf, isLockEntry, type LockPlace, placeOf, placesOf, queueOf } from "./lock-queue";
import { assertValueSize } from "./sizes";

/** What follows a lock's name in its keys: a stroke and a lease in hex, of those granted here. */
const LEASE_TEXT_MAX = 15;

/** Who leads, or what else a watch is told. */
export type LeaderMessage =
  | { readonly kind: "leader"; readonly leader: LockPlace | null }
  | Exclude<WatchMessage, { kind: "changes" }>;

/** Every method's **Errors**: `RequestError`, with a true outcome. */
export class LockService {
  constructor(
    private readonly node: NodeHandle,
    private readonly clock: WaitClock = realTime,
  ) {}

  /**
   * Waits in turn. A new lease is renewed until the response, an existing one only on arrival.
   * **Errors**: `lock_held` if the lock is not free in time; its outcome is `unknown` if the lease
   * may still be in the queue.
   * `lease_not_found`, for example by a retry after the end of the first one's lease.
   */
  async acquire(wish: LockWish, options: LockOptions): Promise<HeldLock> {
    assertName(wish.name);
    assertValueSize(wish.value);
    return new LockAttempt(this.node, wish, { ...options, clock: this.clock }).run();
  }

  /** Who holds the lock, and who waits for it, in turn. */
  async queue(name: Key, timeoutMs: number): Promise<readonly LockPlace[]> {
    assertName(name);
    return (await entriesOf(this.node, name, timeoutMs)).places;
  }

  /**
   * The lease goes on: it may hold other locks. Answers the revision behind it.
   * **Errors**: `not_found`.
   */
  release(name: Key, token: Revision, timeoutMs: number): Promise<Revision> {
    return this.change(name, { token, timeoutMs }, (key) => ({
      op: "delete",
      key,
      end: null,
      wantsPrevious: false,
    }));
  }

  /**
   * Deletes `key` if it is a lock entry, and does nothing otherwise. Returns the revision after
   * that, or null if no entry can have this key.
   */
  async releaseKey(key: Key, timeoutMs: number): Promise<Revision | null> {
    const [, sign, digits] = /\/(-?)([1-9a-f][0-9a-f]{0,15})$/.exec(key) ?? [];
    if (digits === undefined || key.length > KEY_BYTES_MAX) return null;
    const lease = leaseId(BigInt.asUintN(64, BigInt(`0x${digits}`) * (sign ? -1n : 1n)));
    const txn = {
      compares: [{ key, end: null, target: "lease", relation: "equal", operand: lease }],
      success: [{ op: "delete", key, end: null, wantsPrevious: false }],
      failure: [],
    } as const;
    const options = { idempotencyKey: crypto.randomUUID(), timeoutMs };
    return decidedAs(["txn"], (await this.node.transact(txn, options)).result).revision;
  }

  /** Changes what a candidate says of itself; answers as `release`. **Errors**: `not_found`. */
  async proclaim(
    name: Key,
    { token, value }: { readonly token: Revision; readonly value: Value },
    timeoutMs: number,
  ): Promise<Revision> {
    assertValueSize(value);
    return this.change(name, { token, timeoutMs }, (key) => ({
      op: "put",
      key,
      value,
      lease: null,
      wantsPrevious: false,
    }));
  }

  /** Tells who leads, at once and whenever that or what the leader says of itself changes. */
  async observe(
    name: Key,
    timeoutMs: number,
    sink: (message: LeaderMessage) => boolean,
  ): Promise<Watch> {
    assertName(name);
    const { places, revision: at } = await entriesOf(this.node, name, timeoutMs);
    const candidates = new Map(places.map((place) => [place.key, place]));
    let told: LockPlace | null | undefined;
    const tellLeader = () => {
      let leader: LockPlace | null = null;
      for (const one of candidates.values()) {
        if (leader === null || one.token < leader.token) leader = one;
      }
      if (leader === told) return true;
      told = leader;
      return sink({ kind: "leader", leader });
    };
    const request = { spans: [placesOf(name)], from: revision(at + 1), wantsPrevious: false };
    return this.node.watch(request, timeoutMs, (message) => {
      if (message.kind !== "changes") {
        const hasRoom = message.kind === "end" || tellLeader();
        return sink(message) && hasRoom;
      }
      for (const { item, key } of message.changes) {
        if (item === null || !isLockEntry(item)) candidates.delete(key);
        else candidates.set(key, placeOf(item));
      }
      return message.more || tellLeader();
    });
  }

  /** Does an operation on the key of the holder or waiter with `token`. */
  private async change(
    name: Key,
    { timeoutMs, token }: { readonly token: Revision; readonly timeoutMs: number },
    operationOn: (key: Key) => Operation,
  ): Promise<Revision> {
    assertName(name);
    const { places } = await queueOf(this.node, name, timeoutMs);
    const place = places.find((one) => one.token === token);
    if (place === undefined) throw noSuchToken(token);
    const { key, lease = NO_LEASE } = place;
    const txn = {
      compares: [
        { key, end: null, target: "create", relation: "equal", operand: token },
        { key, end: null, target: "lease", relation: "equal", operand: lease },
      ],
      success: [operationOn(key)],
      failure: [],
    } as const;
    const options = { idempotencyKey: crypto.randomUUID(), timeoutMs };
    const { result } = await this.node.transact(txn, options);
    const { path, revision: at } = decidedAs(["txn"], result);
    if (path === "0") throw noSuchToken(token);
    return at;
  }
}

const noSuchToken = (token: Revision) =>
  notFound(`nobody holds this with the token ${token}, or waits for it`);

function assertName({ length }: Key): void {
  const longest = KEY_BYTES_MAX - LEASE_TEXT_MAX;
  if (length > 0 && length <= longest) return;
  throw invalidRequest(`the name has ${length} bytes; it has 1 to ${longest}`);
}
