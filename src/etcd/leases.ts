/** Leases: keys that end unless somebody renews them. */

import { MessageQueue } from "../grpc/message-queue";
import { LEASE_TTL_MS_MAX, LIST_ITEMS_MAX } from "../model/limits";
import { NO_LEASE } from "../model/types";
import type { Services } from "../service/access";
import type { LeaseService } from "../service/leases";
import { type CallContext, type Calls, timeLeftMs } from "./calls";
import { asEtcd, etcdError, ifThere } from "./errors";
import { bytesOf, type Headers, idOfLease, leaseOf } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

export const leaseCalls = (
  { leases, node }: Pick<Services, "leases" | "node">,
  headers: Headers,
) => {
  const calls = new LeaseCalls(leases, headers);
  return {
    "/etcdserverpb.Lease/LeaseGrant": (request, context) => calls.grant(request, context),
    "/etcdserverpb.Lease/LeaseRevoke": (request, context) => calls.revoke(request, context),
    "/etcdserverpb.Lease/LeaseKeepAlive": async function* (requests, context) {
      const stopLooking = node.whileKnown(() => context.abort(etcdError("invalidToken")));
      try {
        yield* calls.renewAll(requests, context);
      } finally {
        stopLooking();
      }
    },
    "/etcdserverpb.Lease/LeaseTimeToLive": (request, context) => calls.timeToLive(request, context),
    "/etcdserverpb.Lease/LeaseLeases": (_, context) => calls.list(context),
  } satisfies Calls;
};

/** Renewals of a stream whose answers are waited for. */
const RENEWED_AT_ONCE = 1_000;

const secondsOf = (ms: number): number => Math.floor(ms / 1000);

class LeaseCalls {
  constructor(
    private readonly leases: LeaseService,
    private readonly headers: Headers,
  ) {}

  async grant(
    { ID, TTL }: Message<"LeaseGrantRequest">,
    context: CallContext,
  ): Promise<Draft<"LeaseGrantResponse">> {
    const ttlMs = Math.max(0, TTL) * 1000;
    if (ttlMs > LEASE_TTL_MS_MAX) throw etcdError("leaseTtlTooLarge");
    // With a key of its own the grant can be sent again when a leader is lost, and happens once.
    const options = { idempotencyKey: crypto.randomUUID(), timeoutMs: timeLeftMs(context) };
    const granted = await asEtcd(this.leases.grant({ id: leaseOf(ID), ttlMs }, options), {
      precondition_failed: "leaseExists",
    });
    return { header: this.headers.at(), ID: idOfLease(granted.id), TTL: secondsOf(granted.ttlMs) };
  }

  async revoke(
    { ID }: Message<"LeaseRevokeRequest">,
    context: CallContext,
  ): Promise<Draft<"LeaseRevokeResponse">> {
    const revoked = await asEtcd(this.leases.revoke(leaseOf(ID), timeLeftMs(context)));
    // This node may not have applied it yet.
    return { header: this.headers.at(revoked.revision) };
  }

  /** Clients renew all their leases on one stream, so none waits for the answer of another. */
  async *renewAll(
    requests: AsyncIterable<Message<"LeaseKeepAliveRequest">>,
    context: CallContext,
  ): AsyncGenerator<Draft<"LeaseKeepAliveResponse">> {
    let goOn = () => {};
    const answers = new MessageQueue<Promise<Draft<"LeaseKeepAliveResponse">>>(() => goOn());
    const renewEach = async () => {
      for await (const { ID } of requests) {
        const answer = this.#keepAlive(ID, context);
        // It is thrown where the answers are read.
        answer.catch(() => {});
        answers.push(answer);
        if (answers.length < RENEWED_AT_ONCE) continue;
        await new Promise<void>((resolve) => {
          goOn = resolve;
        });
      }
    };
    const asked = renewEach().finally(() => answers.end());
    for await (const answer of answers) yield await answer;
    await asked;
  }

  async timeToLive(
    { ID, keys }: Message<"LeaseTimeToLiveRequest">,
    context: CallContext,
  ): Promise<Draft<"LeaseTimeToLiveResponse">> {
    const detail = { keysMax: keys ? Number.POSITIVE_INFINITY : 0 };
    const lease = await ifThere(this.leases.get(leaseOf(ID), timeLeftMs(context), detail));
    if (lease === null) return { header: this.headers.at(), ID, TTL: -1 };
    return {
      header: this.headers.at(),
      ID,
      TTL: secondsOf(lease.expiresInMs),
      grantedTTL: secondsOf(lease.ttlMs),
      keys: lease.keys.map(bytesOf),
    };
  }

  async list(context: CallContext): Promise<Draft<"LeaseLeasesResponse">> {
    const leases: Draft<"LeaseStatus">[] = [];
    let after = NO_LEASE;
    for (let more = true; more; ) {
      const range = { after, limit: LIST_ITEMS_MAX };
      const page = await asEtcd(this.leases.list(range, timeLeftMs(context)));
      leases.push(...page.leases.map(({ id }) => ({ ID: idOfLease(id) })));
      after = page.leases.at(-1)?.id ?? after;
      more = page.more;
    }
    return { header: this.headers.at(), leases };
  }

  /** A lease that is gone has no time, which is no error. */
  async #keepAlive(ID: bigint, context: CallContext): Promise<Draft<"LeaseKeepAliveResponse">> {
    // Taken before the renewal, so that it claims no revision behind the lease's end.
    const header = this.headers.at();
    const options = { timeoutMs: timeLeftMs(context) };
    const [renewed] = await asEtcd(this.leases.renewAll([leaseOf(ID)], options));
    return { header, ID, TTL: secondsOf(renewed?.ttlMs ?? 0) };
  }
}
