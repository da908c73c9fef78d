/** What the quick and the slow tests of `shared-adds` share. */
import { startStage } from "./queue-stage";

export const range = (length: number) => Array.from({ length }, (_, at) => at);

export const isShared = (body: string) => body.includes("/~added/") && body.includes("/jobs/");

export function setUp(limits?) {
  const stage = startStage(limits);
  const { client, cluster, queue, requests, settle } = stage;
  /** Returns the result or the error of each call. */
  const all = (calls: Promise<unknown>[]) =>
    settle(Promise.all(calls.map((call) => call.catch((error) => error))));
  const burst = (producer, count = 10, options = {}) =>
    all(range(count).map((value) => producer.add(value, options)));
  /** Runs the waiting jobs, and returns their values. */
  const drain = () => {
    const runs: unknown[] = [];
    const worker = settle(queue.work(({ value }) => void runs.push(value)));
    cluster.run(3000);
    settle(worker.close());
    return runs;
  };
  const markers = () => settle(client.count("q/delayed/~added/"));
  const sharedCount = () => requests.filter(isShared).length;
  return { ...stage, all, burst, drain, markers, sharedCount };
}
