/** A client with three scripted endpoints. */
import { createClient } from "../../src/client";
import { FakeNetwork, fakeResponse, problem } from "./fake-network";

export const [A, B, C] = ["http://a:1", "http://b:2", "http://c:3"] as const;

/** Creates a client with 10 s per call and 2 s per attempt, and records the endpoints it tries. */
export function createClientFor(...endpoints: string[]) {
  const network = new FakeNetwork();
  const { surroundings } = network;
  const client = createClient({ endpoints, surroundings, timeoutMs: 10_000, tryTimeoutMs: 2_000 });
  const contactedNodes = () => network.requests.map((line) => line.split(" ")[0]);
  return {
    network,
    client,
    contactedNodes,
    get node() {
      return network.backend.node;
    },
  };
}

/** Builds a node's problem response. */
export const respondWith =
  (status: number, code: string, more: object = {}, headers: Record<string, string> = {}) =>
  () =>
    fakeResponse(status, problem(status, code, more), headers);
export const noLeader = respondWith(503, "no_leader", { retryable: true });
