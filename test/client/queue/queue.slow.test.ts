/** The slow cases of `queue.test.ts`. */
import { afterEach, describe, expect, test } from "bun:test";
import type { ClientEvent, Job } from "../../../src/client";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";
import { silenceFailureLog } from "../../support/failure-log";

silenceFailureLog();

let balsa: TestBalsa;
afterEach(() => balsa.close());

const EMPTY = { ready: 0, delayed: 0, active: 0, dead: 0 };

const untilAborted = (signal: AbortSignal) =>
  new Promise((resolve) => signal.addEventListener("abort", resolve));

async function begin(nodes = 1) {
  balsa = await startBalsa({ nodes });
  const events: ClientEvent[] = [];
  const typesOf = (wanted: string) =>
    events.flatMap(({ source, type }) => (source === wanted ? [type] : []));
  const onEvent = (event: ClientEvent) => void events.push(event);
  return { client: balsa.client, queue: balsa.client.queue("q"), events, onEvent, typesOf };
}

describe("a worker", () => {
  test("aborts its jobs and releases them when closing times out", async () => {
    const { onEvent, queue, typesOf } = await begin();
    await queue.add(1);
    const worker = await queue.work((_, signal) => untilAborted(signal), { onEvent });
    await balsa.advance(100);
    const attempts: number[] = [];
    await queue.work(({ attempt }) => attempts.push(attempt), { backoffMs: 0 });
    await worker.close({ timeoutMs: 1000 });
    await balsa.advance(100);
    expect([typesOf("job"), attempts]).toEqual([["started", "abandoned"], [1]]);
  });

  test("shares the jobs with others through a failover, and none runs twice", async () => {
    const { queue } = await begin(3);
    const all = Array.from({ length: 24 }, (_, job) => job);
    await Promise.all(all.map((job) => queue.add(job)));
    const seen: number[] = [];
    const run = ({ value }: Job<number>) => {
      if (seen.push(value) === 8) balsa.kill(Number(balsa.leader));
    };
    await Promise.all([1, 2, 3].map(() => balsa.createClient().queue<number>("q").work(run)));
    await balsa.advance(6000);
    expect(seen.toSorted((a, b) => a - b)).toEqual(all);
    expect(await queue.counts()).toEqual(EMPTY);
  });
});
