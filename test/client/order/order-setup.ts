import { type ClientOptions, createClient } from "../../../src/client";
import { FakeNetwork } from "../fake-network";

export const [A, B] = ["http://a:1", "http://b:1"];

export function setUp(options: ClientOptions = {}) {
  const network = new FakeNetwork();
  const { surroundings } = network;
  const client = createClient({ endpoints: [A, B], surroundings, ...options });
  const all = (calls: readonly unknown[]) =>
    network.settle(Promise.all(calls.map((call) => Promise.resolve(call).catch((error) => error))));
  /** Returns the number of requests on keys since the last call. */
  const requests = () => network.requests.splice(0).filter((one) => !/sessions/.test(one)).length;
  const sleep = (ms: number) => new Promise<void>((resolve) => surroundings.after(ms, resolve));
  const read = async (key: string) => (await client.get(key))?.value;
  const increments = (count: number) => Array.from({ length: count }, () => client.increment("n"));
  /** Fails the node's transactions with these positions, counted from 1. */
  const refuse = (error: Error, ...positions: number[]) => {
    let count = 0;
    network.backend.node.on("txn", (_, proceed) =>
      positions.includes(++count) ? Promise.reject(error) : proceed(),
    );
  };
  return { all, client, increments, network, refuse, requests, sleep, read };
}

export const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);
