/** A lookup and a page cost the same in a short and in a long queue. */
import { expect, test } from "bun:test";
import { type Intercept, startStage } from "./queue-stage";

const HOUR = 3_600_000;

/** Returns the requests and the response bytes of each call. */
function measure(state: "ready" | "delayed" | "retrying", length: number) {
  using stage = startStage();
  const { cluster, queue, settle, spawn, until } = stage;
  const delayMs = state === "delayed" ? HOUR : 0;
  settle(queue.addMany(Array.from({ length }, (_, at) => ({ id: `${at}`, value: 1, delayMs }))));
  if (state === "retrying") {
    let failures = 0;
    const fail = () => Promise.reject(Error(`${++failures}`));
    const worker = settle(queue.work(fail, { concurrency: 32, backoffMs: HOUR }));
    until(() => failures === length);
    cluster.run(1000);
    settle(worker.close());
  }
  let cost = { requests: 0, bytes: 0 };
  const intercept: Intercept = async (_, send) => {
    const response = await send();
    const text = await response.text();
    cost = { requests: cost.requests + 1, bytes: cost.bytes + text.length };
    return new Response(text, response);
  };
  const reader = spawn({ intercept, batching: true }).queue;
  const costOf = (call: () => Promise<unknown>, expected: unknown) => {
    cost = { requests: 0, bytes: 0 };
    expect(settle(call())).toEqual(expected);
    return cost;
  };
  const id = `${length - 100}`;
  return {
    missing: costOf(() => reader.get("none"), null),
    get: costOf(async () => (await reader.get(id)).id, id),
    cancel: costOf(() => reader.cancel(id), true),
    page: costOf(async () => (await reader.page({ state, limit: 50 })).items.length, 50),
  };
}

test.each(["ready", "delayed", "retrying"] as const)("%s jobs", (state) => {
  const [short, long] = [measure(state, 1100), measure(state, 4400)];
  expect([long.missing, long.get, long.cancel].map(({ requests }) => requests)).toEqual([1, 1, 1]);
  for (const call of ["missing", "get", "cancel", "page"] as const) {
    expect(long[call].requests).toBe(short[call].requests);
    expect(long[call].bytes).toBeLessThan(1.2 * short[call].bytes);
  }
});
