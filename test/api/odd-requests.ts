/** A follower that receives odd requests, and forwards them over links with real frames. */
import { expect } from "bun:test";
import { runUntilSettled } from "../../src/simulation/cluster/run-async";
import { simulate } from "../../src/simulation/cluster/simulation";
import { createFrontEnds } from "../../src/simulation/node/front-ends";

export const EXTREME_INTEGERS = [
  -(2n ** 63n),
  -1n,
  0n,
  2n ** 32n,
  2n ** 53n - 1n,
  2n ** 53n,
  2n ** 63n - 1n,
  2n ** 64n - 1n,
  2n ** 64n,
].map(String);

/** Each exceeds a limit of the codecs. The last one is a well-formed address. */
export const LONG_TEXTS = [
  "a".repeat(516),
  "鍵".repeat(1025),
  "a".repeat(66_000),
  `[::1%${"a".repeat(600)}]:9084`,
];

export function startFollower() {
  const simulation = simulate({ seed: 1, nodes: 3, streams: true });
  const [follower] = simulation.others(simulation.leader());
  const failures: unknown[] = [];
  const frontEnds = createFrontEnds(follower, { onInternalError: (error) => failures.push(error) });

  /** A peer closes the link at a message that it cannot read, so the request ends with a 5xx. */
  async function send(method: string, path: string, body?: string, headers = {}) {
    const request = new Request(`http://node-${follower.host}:8080${path}`, {
      method,
      body,
      headers: { "content-type": "application/json", ...headers },
    });
    const server = path.startsWith("/v3/") ? frontEnds.gateway : frontEnds.api;
    const response = await runUntilSettled(simulation.cluster, server.handle(request));
    const { status } = response;
    const isEndless = response.headers.get("content-type")?.includes("event-stream");
    if (isEndless) await response.body?.cancel();
    const text = isEndless ? "" : await runUntilSettled(simulation.cluster, response.text());
    // etcd reports some refusals with 500, and a batch has a status on each line.
    if (status > 500 || /"status":5\d\d/.test(text)) {
      failures.push([method, path, body, text].map((part) => part?.slice(0, 200)).join(" "));
    }
    return { status, text };
  }

  /** Also restarts the nodes, which must be able to read their logs and snapshots. */
  function expectHealthy(): void {
    expect(failures).toEqual([]);
    expect(simulation.nodes.map(({ end }) => end)).toEqual([null, null, null]);
    for (const node of simulation.nodes) {
      simulation.kill(node);
      simulation.boot(node);
    }
    simulation.leader();
    simulation.until(() => simulation.isAgreed);
    expect(simulation.nodes.map(({ running }) => running !== null)).toEqual([true, true, true]);
  }

  return { send, expectHealthy };
}
