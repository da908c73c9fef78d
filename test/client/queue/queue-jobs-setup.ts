/** What the quick and the slow tests of `queue-jobs` share. */
import { createClient } from "../../../src/client";
import { FakeNetwork } from "../fake-network";

export const A = "http://a:1";

export const HOUR = 3_600_000;
export const WORKER = "0123456789abcdef".repeat(2);
export const position = (atMs: number) => `${atMs}`.padStart(15, "0").padEnd(24, "0");

/** Runs `work` in virtual time. */
export function on(
  work: (world: ReturnType<typeof setUp>) => Promise<void>,
  requestLimits?: object,
) {
  return () => {
    const world = setUp(requestLimits);
    return world.network.settle(work(world));
  };
}

export function setUp(requestLimits?: object) {
  const network = new FakeNetwork();
  if (requestLimits) network.backendOptions = { requestLimits };
  const { surroundings } = network;
  const client = createClient({ endpoints: [A], surroundings });
  const keys = async (prefix = "") =>
    (await Array.fromAsync(client.list({ prefix }))).map(({ key }) => key);
  /** Stores a job as any release does. */
  const store = (name: string, id: string, state: string, value: object = { attempts: 0 }) =>
    client.txn({
      then: [
        { set: `${name}/jobs/${id}`, value: id },
        { set: `${name}/${state}/${id}`, value },
      ],
    });
  const storeEveryState = async (name: string) => {
    await store(name, "r", `ready/${position(1)}`);
    await store(name, "d", `delayed/${position(HOUR)}`, { attempts: 2, suspect: true });
    await store(name, "a", `active/${WORKER}`, { attempts: 1 });
    await store(name, "x", "dead", { attempts: 5, error: "broken", failedAtMs: 7 });
  };
  const sleep = (ms: number) => new Promise<void>((resolve) => surroundings.after(ms, resolve));
  return { client, keys, network, queue: client.queue("q"), sleep, store, storeEveryState };
}

export const jobs = (count: number, more: object = {}, from = 0) =>
  Array.from({ length: count }, (_, at) => ({ value: from + at, id: `j${from + at}`, ...more }));
