/**
 * Locks and elections for clients that leave the waiting to the server. They are the same ones as
 * those of `etcdctl lock` and of Balsa's own API.
 * Source: `etcdserver/api/v3lock` and `v3election` of etcd-io/etcd.
 */

import { MessageQueue } from "../grpc/message-queue";
import { keyOfBytes } from "../model/key";
import { type Key, type Revision, revision, type Value } from "../model/types";
import type { Watch } from "../model/watch";
import type { HeldLock } from "../service/lock-attempt";
import type { LockPlace } from "../service/lock-queue";
import type { LeaderMessage, LockService } from "../service/locks";
import { type CallContext, type Calls, EtcdError, STATUS, timeLeftMs } from "./calls";
import { asEtcd, type EtcdErrorName, etcdError, ifThere } from "./errors";
import {
  bytesOf,
  bytesOfValue,
  fromEtcd,
  type Headers,
  idOfLease,
  keyValueOf,
  leaseOf,
  toEtcd,
  valueFrom,
} from "./mapping";
import type { Draft, Message } from "./protocol/messages";

interface Parts {
  readonly headers: Headers;
  readonly locks: LockService;
}

export const lockCalls = (parts: Parts) => {
  const calls = new LockCalls(parts);
  return {
    "/v3lockpb.Lock/Lock": (request, context) => calls.lock(request, context),
    "/v3lockpb.Lock/Unlock": (request, context) => calls.unlock(request, context),
    "/v3electionpb.Election/Campaign": (request, context) => calls.campaign(request, context),
    "/v3electionpb.Election/Proclaim": (request, context) => calls.proclaim(request, context),
    "/v3electionpb.Election/Leader": (request, context) => calls.leader(request, context),
    "/v3electionpb.Election/Observe": (requests, context) => calls.observe(requests, context),
    "/v3electionpb.Election/Resign": (request, context) => calls.resign(request, context),
  } satisfies Calls;
};

/** Of the lease that a client gets who brings none. Units: ms. */
const TTL_MS = 60_000;
const NO_VALUE: Value = { kind: "text", text: "" };
/** Leaders that wait for a client before the watch waits for it. */
const LEADERS_MAX = 16;
/** Ends of a watch that the client sees as an error. After any other, it may watch again. */
const ENDS: Readonly<Record<string, EtcdErrorName>> = {
  forbidden: "forbidden",
  lagging: "lagging",
  shutting_down: "stopped",
};

class LockCalls {
  constructor(private readonly parts: Parts) {}

  async lock(
    { lease, name }: Message<"LockRequest">,
    context: CallContext,
  ): Promise<Draft<"LockResponse">> {
    const { key, token } = await this.#acquire({ name, lease, value: NO_VALUE }, context);
    return { header: this.#headerFrom(token), key: bytesOf(key) };
  }

  async unlock(
    { key }: Message<"UnlockRequest">,
    context: CallContext,
  ): Promise<Draft<"UnlockResponse">> {
    if (key.length === 0) throw etcdError("emptyKey");
    const { headers, locks } = this.parts;
    const at = await asEtcd(locks.releaseKey(keyOfBytes(key), timeLeftMs(context)));
    return { header: headers.at(at ?? undefined) };
  }

  async campaign(
    { lease, name, value }: Message<"CampaignRequest">,
    context: CallContext,
  ): Promise<Draft<"CampaignResponse">> {
    const { headers } = this.parts;
    const before = headers.revision;
    const held = await this.#acquire({ name, lease, value: valueFrom(value) }, context);
    const { key, token } = held;
    // Of the time when it stood for election, however long it has waited since.
    const header = headers.at(revision(Math.max(before, token)));
    // A lease that the client brings may have stood for election before, and said something else.
    if (lease !== 0n) await this.#correct(keyOfBytes(name), { token, value }, context);
    const leader = { name, key: bytesOf(key), rev: toEtcd(token), lease: idOfLease(held.lease.id) };
    return { header, leader };
  }

  async proclaim(
    { leader, value }: Message<"ProclaimRequest">,
    context: CallContext,
  ): Promise<Draft<"ProclaimResponse">> {
    const { name, token } = placeIn(leader);
    const said = { token, value: valueFrom(value) };
    const at = await ifThere(this.parts.locks.proclaim(name, said, timeLeftMs(context)));
    if (at === null) throw new EtcdError(STATUS.UNKNOWN, "election: not leader");
    return { header: this.parts.headers.at(at) };
  }

  async leader(
    { name }: Message<"LeaderRequest">,
    context: CallContext,
  ): Promise<Draft<"LeaderResponse">> {
    const [leader] = await this.#queue(keyOfBytes(name), context);
    if (leader === undefined) throw new EtcdError(STATUS.UNKNOWN, "election: no leader");
    return { header: this.parts.headers.at(), kv: keyValueOf(leader) };
  }

  async *observe(
    requests: AsyncIterable<Message<"LeaderRequest">>,
    context: CallContext,
  ): AsyncGenerator<Draft<"LeaderResponse">> {
    for await (const { name } of requests) {
      yield* this.#leadersOf(keyOfBytes(name), context);
      return;
    }
  }

  /** Resigns, which has no effect unless the place is there. */
  async resign(
    { leader }: Message<"ResignRequest">,
    context: CallContext,
  ): Promise<Draft<"ResignResponse">> {
    const { name, token } = placeIn(leader);
    const resigned = await ifThere(this.parts.locks.release(name, token, timeLeftMs(context)));
    return { header: this.parts.headers.at(resigned ?? undefined) };
  }

  /** Waits in turn as long as the client does. The client renews a lease that it brings. */
  #acquire(
    { lease, name, value }: { readonly name: Uint8Array; readonly lease: bigint; value: Value },
    context: CallContext,
  ): Promise<HeldLock> {
    const wish = {
      name: keyOfBytes(name),
      lease: lease === 0n ? { ttlMs: TTL_MS } : { id: leaseOf(lease) },
      value,
      waitMs: Number.POSITIVE_INFINITY,
    };
    const { signal } = context;
    const options = { idempotencyKey: null, timeoutMs: timeLeftMs(context), signal };
    return asEtcd(this.parts.locks.acquire(wish, options));
  }

  /** Has the holder say `value`, if it says something else. */
  async #correct(
    name: Key,
    { token, value }: { readonly token: Revision; readonly value: Uint8Array },
    context: CallContext,
  ): Promise<void> {
    const [holder] = await this.#queue(name, context);
    if (holder?.token !== token || Buffer.compare(bytesOfValue(holder.value), value) === 0) return;
    const said = { token, value: valueFrom(value) };
    await asEtcd(this.parts.locks.proclaim(name, said, timeLeftMs(context)));
  }

  #queue(name: Key, context: CallContext): Promise<readonly LockPlace[]> {
    return asEtcd(this.parts.locks.queue(name, timeLeftMs(context)));
  }

  async *#leadersOf(name: Key, context: CallContext): AsyncGenerator<Draft<"LeaderResponse">> {
    const { locks } = this.parts;
    let watch: Watch | null = null;
    const leaders = new MessageQueue<LockPlace | EtcdError>(() => watch?.resume());
    context.signal.addEventListener("abort", () => leaders.end());
    // The client may have gone while its password was checked.
    if (context.signal.aborted) leaders.end();
    const take = (message: LeaderMessage): boolean => {
      if (message.kind === "leader" && message.leader !== null) leaders.push(message.leader);
      if (message.kind === "end") {
        const error = ENDS[message.reason];
        if (error !== undefined) leaders.push(etcdError(error));
        leaders.end();
      }
      return leaders.length < LEADERS_MAX;
    };
    watch = await asEtcd(locks.observe(name, timeLeftMs(context), take));
    try {
      for await (const leader of leaders) {
        if (leader instanceof EtcdError) throw leader;
        yield { header: this.#headerFrom(leader.modRevision), kv: keyValueOf(leader) };
      }
    } finally {
      watch.cancel();
    }
  }

  /** Of the present revision. This node may not have applied `at` yet. */
  #headerFrom(at: Revision): Draft<"ResponseHeader"> {
    const { headers } = this.parts;
    return headers.at(revision(Math.max(at, headers.revision)));
  }
}

/** Where a candidate stands. etcd, too, needs no more than the key and its revision. */
function placeIn(leader: Message<"LeaderKey"> | null): { readonly name: Key; token: Revision } {
  if (leader === null) throw new EtcdError(STATUS.UNKNOWN, '"leader" field must be provided');
  const key = keyOfBytes(leader.key);
  return { name: key.slice(0, key.lastIndexOf("/")) as Key, token: fromEtcd(leader.rev) };
}
