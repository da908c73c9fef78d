/** One simulated node, and processes whose requests to it can be counted and changed. */
import { drainMicrotasks } from "bun:jsc";
import { expect } from "bun:test";
import type { NodeLimits } from "../../../src/actors/limits";
import { type ClientOptions, createClient } from "../../../src/client";
import type { Fetch } from "../../../src/client/http/runtime";
import type { RequestLimits } from "../../../src/model/request-limits";
import { ClientNetwork, endpointOf } from "../../../src/simulation/clients/client-network";
import { SimulatedCluster } from "../../../src/simulation/cluster/cluster";

interface ProcessOptions extends Partial<ClientOptions> {
  /** How far the wall clock is ahead. */
  readonly skewMs?: number;
  /** Draws IDs as a real process does. By default, they sort by the name of the host. */
  readonly hasRandomIds?: boolean;
  /** Replaces requests, by returning a response. `send` passes it on, or another body. */
  readonly intercept?: Intercept;
}
export type Intercept = (
  body: string,
  send: (body?: string) => Promise<Response>,
  url: string,
) => Promise<Response> | null;

/** Returns the response of a node that has not applied a request. */
export function refusal(code: string, status: number): Promise<Response> {
  const facts = { detail: code, outcome: "not_applied", retryable: status === 503 };
  const problem = { type: `urn:balsa:problem:${code}`, code, status, ...facts };
  return Promise.resolve(Response.json(problem, { status }));
}

/** Responds as a proxy does that removes the announcement. */
export const unannounced: Intercept = async (_, send) => {
  const response = await send();
  response.headers.delete("x-balsa-supports");
  return response;
};

export const hangUp = () => Promise.reject(TypeError("socket hang up"));

/** Whether a request adds jobs. */
export const isAdd = (body: string) => body.includes('"add":');
/** Whether a request of a worker can claim a job. */
export const isClaim = (body: string) => /"work":.*"max":[1-9]/.test(body);

export function startStage(requestLimits?: RequestLimits, limits: Partial<NodeLimits> = {}) {
  const timing = { electionTimeoutMs: 1500, heartbeatIntervalMs: 500 };
  const cluster = new SimulatedCluster({
    seed: 1,
    nodes: 1,
    timing,
    requestLimits,
    limitsOf: () => limits,
  });
  cluster.runMicrotasks = drainMicrotasks;
  const network = new ClientNetwork(cluster, {
    onInternalError: (error) => expect.unreachable(`${error}`),
  });
  cluster.boot();
  cluster.run(5000);
  /** The bodies or URLs of all requests except those for leases and sessions. */
  const requests: string[] = [];
  const spawn = ({ hasRandomIds, intercept, skewMs = 0, ...options }: ProcessOptions = {}) => {
    const host = network.addHost(`host-${network.hosts.length}`);
    const own = host.surroundings;
    const fetch: Fetch = (url, init) => {
      const body = `${init.body ?? ""}`;
      if (!/\/v1\/(leases|sessions)/.test(url)) requests.push(body || url);
      const send = (other?: unknown) =>
        own.fetch(url, typeof other === "string" ? { ...init, body: other } : init);
      return intercept?.(body, send, url) ?? send();
    };
    const surroundings = { ...own, fetch, wallMs: () => own.wallMs() + skewMs };
    const digit = () => Math.floor(16 * own.random()).toString(16);
    const randomId = () => Array.from({ length: 32 }, digit).join("");
    if (hasRandomIds) surroundings.drawIdempotencyKey = randomId;
    const endpoints = [endpointOf(cluster.first)];
    const client = createClient({ endpoints, surroundings, batching: false, ...options });
    return { client, host, queue: client.queue("q") };
  };
  const until = (isDone: () => boolean, limitMs = 20_000) =>
    expect(cluster.runUntil(isDone, limitMs)).toBe(true);
  const settle = <Result>(promise: Promise<Result>): Result => {
    const results: PromiseSettledResult<Result>[] = [];
    void Promise.allSettled([promise]).then((settled) => results.push(...settled));
    drainMicrotasks();
    until(() => results.length > 0);
    if (results[0].status === "rejected") throw results[0].reason;
    return results[0].value;
  };
  const { client, queue } = spawn({ batching: true });
  const add = (count: number) =>
    settle(Promise.all(Array.from({ length: count }, (_, job) => queue.add(job))));
  const close = () => network.close();
  return { add, client, cluster, queue, requests, settle, spawn, until, [Symbol.dispose]: close };
}
