/**
 * Contenders whose node pauses in the middle of their request. They abandon it, and retry on
 * another node with the same lease. The first attempt continues when its node resumes.
 */
import { type ClientHost, endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { Run } from "../run";
import type { HeldEntry } from "./held-locks";
import { keyBytes, keyOfEtcd } from "./key-apis";
import { ADMIN_TOKEN } from "./programs";

export const RETRIED_CALLS = [
  "Lock",
  "Campaign",
  "POST",
  "POST with a key",
  "POST with a key in retries",
  "POST with a TTL",
] as const;

export interface RetryingContenderOptions {
  readonly call: (typeof RETRIED_CALLS)[number];
  /** The time from the first request to the pause of its node. */
  readonly pauseAfterMs: number;
  readonly pauseMs: number;
  readonly holdMs: number;
}

interface Attempt {
  readonly name: string;
  readonly lease: bigint;
  readonly node: SimulatedNode;
  readonly timeoutMs: number;
  readonly isRetry: boolean;
}

const TTL_MS = 4000;
const ATTEMPTS = 4;
/** How long a contender waits for a paused node, and for each retry. */
const PAUSED_TIMEOUT_MS = 50;
const RETRY_TIMEOUT_MS = 2000;

export async function holdAfterRetries(
  run: Run,
  host: ClientHost,
  { name, node: first }: { readonly name: string; readonly node: SimulatedNode },
  { call, holdMs, pauseAfterMs, pauseMs }: RetryingContenderOptions,
): Promise<void> {
  const { cluster, heldLocks, leaseHolders, programs } = run;
  const others = cluster.nodes.filter((node) => node !== first);
  const otherNode = () => host.random.pick(others.length > 0 ? others : [first]);
  const session = await leaseHolders.openSession(host, otherNode(), TTL_MS);
  if (session === null) return;
  const request = (node: SimulatedNode, timeoutMs: number, isRetry: boolean) =>
    REQUESTS[call](host, { name, lease: session.id, node, timeoutMs, isRetry }).catch(
      programs.tolerate,
    );
  run.later(pauseAfterMs, () => {
    first.pause();
    run.later(pauseMs, () => first.resume());
  });
  let held = await request(first, pauseAfterMs + PAUSED_TIMEOUT_MS, false);
  for (let count = 1; held === null && count < ATTEMPTS; count++) {
    held = await request(otherNode(), RETRY_TIMEOUT_MS, true);
  }
  if (held !== null) {
    const release = heldLocks.hold(held);
    await host.sleep(holdMs);
    release();
  }
  await session.close();
}

type Request = (host: ClientHost, attempt: Attempt) => Promise<HeldEntry | null>;

const REQUESTS: Readonly<Record<RetryingContenderOptions["call"], Request>> = {
  async Lock(host, { lease, name, node, timeoutMs }) {
    const request = { name: keyBytes(name), lease };
    const bounds = { timeoutMs, token: ADMIN_TOKEN };
    const { key } = await host.etcdCall(node, "/v3lockpb.Lock/Lock", request, bounds);
    return { key: keyOfEtcd(key) };
  },
  async Campaign(host, { lease, name, node, timeoutMs }) {
    const request = { name: keyBytes(name), lease, value: keyBytes(host.name) };
    const bounds = { timeoutMs, token: ADMIN_TOKEN };
    const path = "/v3electionpb.Election/Campaign";
    const { leader } = await host.etcdCall(node, path, request, bounds);
    return leader && { key: keyOfEtcd(leader.key), token: leader.rev - 1 };
  },
  POST: (host, attempt) => post(host, attempt, {}),
  "POST with a key": (host, attempt) => post(host, attempt, keyOf(host)),
  "POST with a key in retries": (host, attempt) =>
    post(host, attempt, attempt.isRetry ? keyOf(host) : {}),
  // The attempts share a lease that the node grants. Its holder lets it expire.
  "POST with a TTL": (host, attempt) => post(host, attempt, keyOf(host), { ttl: `${TTL_MS}ms` }),
};

const keyOf = ({ name }: ClientHost) => ({ "idempotency-key": name });

/** The node's wait can end before or after the client gives up. */
async function post(
  host: ClientHost,
  { lease, name, node, timeoutMs }: Attempt,
  headers: Readonly<Record<string, string>>,
  body: object = { lease: `${lease}` },
): Promise<HeldEntry | null> {
  const { after, fetch } = host.surroundings;
  const waitMs = host.random.pick([300, 10_000]);
  const timeout = new AbortController();
  const cancelTimer = after(timeoutMs, () => timeout.abort());
  try {
    const response = await fetch(`${endpointOf(node)}/v1/locks/${name}?wait=${waitMs}ms`, {
      method: "POST",
      headers: { ...headers, authorization: `Bearer ${ADMIN_TOKEN}` },
      body: JSON.stringify(body),
      signal: timeout.signal,
    });
    if (response.status === 400) throw new Error(await response.text());
    return response.ok ? ((await response.json()) as HeldEntry) : null;
  } catch (error) {
    if (timeout.signal.aborted) return null;
    throw error;
  } finally {
    cancelTimer();
  }
}
