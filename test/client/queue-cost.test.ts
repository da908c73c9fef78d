/** What a queue's workers request from the cluster. */
import { drainMicrotasks } from "bun:jsc";
import { afterEach, expect, test } from "bun:test";
import { createClient } from "../../src/client";
import { ClientNetwork, endpointOf } from "../../src/simulation/client-network";
import { SimulatedCluster } from "../../src/simulation/cluster";

let network: ClientNetwork;
afterEach(() => network.close());

function begin() {
  const cluster = new SimulatedCluster({ seed: 1, nodes: 1 });
  cluster.runMicrotasks = drainMicrotasks;
  network = new ClientNetwork(cluster, {
    onInternalError: (error) => expect.unreachable(`${error}`),
  });
  cluster.boot();
  cluster.run(3000);
  const requests: string[] = [];
  /** Returns the queue as a new process sees it, whose wall clock is ahead by `skewMs`. */
  const queue = (skewMs = 0) => {
    const own = network.addHost(`host-${network.hosts.length}`).surroundings;
    const fetch = (url: string, init: RequestInit) => {
      if (!url.includes("/v1/leases")) requests.push(url);
      return own.fetch(url, init);
    };
    const surroundings = { ...own, fetch, wallMs: () => own.wallMs() + skewMs };
    const endpoints = [endpointOf(cluster.first)];
    return createClient({ endpoints, surroundings, batching: false }).queue("q");
  };
  const until = (isDone: () => boolean) => expect(cluster.runUntil(isDone, 20_000)).toBe(true);
  const settle = (promises: readonly Promise<unknown>[]) => {
    let isSettled = false;
    void Promise.all(promises).then(() => (isSettled = true));
    until(() => isSettled);
  };
  return { cluster, queue, requests, settle, until };
}

test("an idle worker sends nothing but renewals, even while a delayed job waits", () => {
  const { cluster, queue, requests, settle } = begin();
  settle([queue().add(1, { delayMs: 3_600_000 }), queue().work(() => {})]);
  cluster.run(1000);
  requests.length = 0;
  cluster.run(70_000);
  expect(requests).toEqual([]);
});

test.each([
  { jobs: 20, workers: 1, requestsMax: 4.5 },
  { jobs: 100, workers: 1, requestsMax: 4.5 },
  // Workers race for jobs, so the result depends on the seed: from 5.8 to 6.2.
  { jobs: 100, workers: 8, requestsMax: 6.5 },
])(
  "a job takes few requests (jobs: $jobs, workers: $workers)",
  ({ jobs, requestsMax, workers }) => {
    const { queue, requests, settle, until } = begin();
    const producer = queue();
    settle(Array.from({ length: jobs }, (_, job) => producer.add(job)));
    requests.length = 0;
    let done = 0;
    settle(Array.from({ length: workers }, () => queue().work(() => done++)));
    const counted = workers === 1 ? 20 : 70;
    until(() => done >= counted);
    expect(requests.length / counted).toBeLessThan(requestsMax);
  },
);

test("a producer's fast clock postpones only its delayed jobs", () => {
  const { cluster, queue, settle } = begin();
  const seen: unknown[] = [];
  const producer = queue(5000);
  settle([producer.add("delayed", { delayMs: 1000 }), producer.add("ready")]);
  settle([queue().work(({ value }) => seen.push(value))]);
  cluster.run(5500);
  expect(seen).toEqual(["ready"]);
  cluster.run(1000);
  expect(seen).toEqual(["ready", "delayed"]);
});
