/** Handlers of etcd's Lease service. */
import { lazyView } from "../../base/sequence";
import { LEASE_TTL_MS_MAX, LIST_ITEMS_MAX } from "../../model/limits";
import { type LeaseId, NO_LEASE } from "../../model/types";
import { MessageQueue } from "../grpc/message-queue";
import type { Call, Handlers } from "./calls";
import { etcdError, nullIfMissing, withErrors } from "./errors";
import { fromEtcdLease, keyToBytes, toEtcdLease } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

export const leaseHandlers = {
  "/etcdserverpb.Lease/LeaseGrant": grant,
  "/etcdserverpb.Lease/LeaseRevoke": revoke,
  "/etcdserverpb.Lease/LeaseKeepAlive": keepAlive,
  "/etcdserverpb.Lease/LeaseTimeToLive": timeToLive,
  "/etcdserverpb.Lease/LeaseLeases": (_, call) => list(call),
} satisfies Handlers;

/** The maximum number of concurrent renewals on one stream. */
const RENEWALS_MAX = 1_000;

const toSeconds = (ms: number): number => Math.floor(ms / 1000);

async function grant(
  { ID, TTL }: Message<"LeaseGrantRequest">,
  call: Call,
): Promise<Draft<"LeaseGrantResponse">> {
  const ttlMs = Math.max(0, TTL) * 1000;
  if (ttlMs > LEASE_TTL_MS_MAX) throw etcdError("leaseTtlTooLarge");
  // With an idempotency key, the node can retry the grant after losing its leader.
  const idempotencyKey = call.service.uniqueId();
  const command = { op: "grant", idempotencyKey, lease: fromEtcdLease(ID), ttlMs } as const;
  const granted = await withErrors(call.send({ kind: "grant", command }), {
    precondition_failed: "leaseExists",
  });
  return {
    header: call.headers.current(),
    ID: toEtcdLease(granted.id),
    TTL: toSeconds(granted.ttlMs),
  };
}

async function revoke(
  { ID }: Message<"LeaseRevokeRequest">,
  call: Call,
): Promise<Draft<"LeaseRevokeResponse">> {
  const leases = [fromEtcdLease(ID)];
  const command = { op: "revoke", idempotencyKey: null, leases, isExpiry: false } as const;
  const { revision } = await call.send({ kind: "revoke", command });
  // This node may not have applied it yet.
  return { header: call.headers.at(revision) };
}

/** Clients renew all their leases on one stream, so no renewal waits for an earlier one. */
async function* keepAlive(
  requests: AsyncIterable<Message<"LeaseKeepAliveRequest">>,
  call: Call,
): AsyncGenerator<Draft<"LeaseKeepAliveResponse">> {
  let resume = () => {};
  const responses = new MessageQueue<Promise<Draft<"LeaseKeepAliveResponse">>>(() => resume());
  const renewEach = async () => {
    for await (const { ID } of requests) {
      // No further renewal can join the batch of the last one, so that batch need not wait.
      const response = renew(ID, call, responses.length + 1 >= RENEWALS_MAX);
      // The error is thrown below, where the responses are read.
      response.catch(() => {});
      responses.push(response);
      if (responses.length < RENEWALS_MAX) continue;
      await new Promise<void>((resolve) => {
        resume = resolve;
      });
    }
  };
  const abort = () => call.context.abort(etcdError("invalidToken"));
  const stopChecking = call.service.whileAllowed(call.credentials, { kind: "ownAccount" }, abort);
  const { signal } = call.context;
  let stopWaiting = () => {};
  signal.addEventListener("abort", () => stopWaiting());
  try {
    const received = renewEach().finally(() => responses.end());
    // After an abort, nothing awaits it.
    received.catch(() => {});
    for await (const response of responses) {
      if (signal.aborted) return;
      // Without a leader, a renewal waits for its whole timeout.
      const renewed = await new Promise<Awaited<typeof response> | null>((resolve, reject) => {
        stopWaiting = () => resolve(null);
        response.then(resolve, reject);
      });
      if (renewed === null) return;
      yield renewed;
    }
    await received;
  } finally {
    stopChecking();
  }
}

/** A lease that does not exist gets a TTL of 0, which is not an error. */
async function renew(
  ID: bigint,
  call: Call,
  isUrgent: boolean,
): Promise<Draft<"LeaseKeepAliveResponse">> {
  // The header is taken first, so that its revision cannot be later than the lease's expiry.
  const header = call.headers.current();
  const command = { op: "renew", idempotencyKey: null, leases: [fromEtcdLease(ID)] } as const;
  const [renewed] = await call.send({ kind: "renew", command, isUrgent });
  return { header, ID, TTL: toSeconds(renewed?.ttlMs ?? 0) };
}

async function timeToLive(
  { ID, keys }: Message<"LeaseTimeToLiveRequest">,
  call: Call,
): Promise<Draft<"LeaseTimeToLiveResponse">> {
  const keysMax = keys ? Number.POSITIVE_INFINITY : 0;
  const lease = await nullIfMissing(
    call.send(
      { kind: "lease", lease: fromEtcdLease(ID), keysMax, consistency: "linearizable" },
      { countsResponse: true },
    ),
  );
  if (lease === null) return { header: call.headers.current(), ID, TTL: -1 };
  call.holdUntilSent(lease.release);
  return {
    header: call.headers.current(),
    ID,
    TTL: toSeconds(lease.expiresInMs),
    grantedTTL: toSeconds(lease.ttlMs),
    keys: lease.keys.map(keyToBytes),
  };
}

async function list(call: Call): Promise<Draft<"LeaseLeasesResponse">> {
  const ids: LeaseId[] = [];
  const query = { limit: LIST_ITEMS_MAX, keysMax: 0, consistency: "linearizable" } as const;
  for (let more = true; more && !call.context.signal.aborted;) {
    const page = await call.send({ kind: "leases", after: ids.at(-1) ?? NO_LEASE, ...query });
    page.release?.();
    ids.push(...page.leases.map(({ id }) => id));
    more = page.more;
  }
  const isLarge = ids.length > LIST_ITEMS_MAX;
  if (isLarge) call.holdUntilSent(() => {});
  const leases = (isLarge ? lazyView(ids) : ids).map((id) => ({ ID: toEtcdLease(id) }));
  return { header: call.headers.current(), leases };
}
