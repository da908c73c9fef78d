/** Steady writes, which show how long a cluster pauses. */
import { createClient } from "../../../src/client";
import { pause } from "./deadline";
import type { NodeProcess } from "./node-process";

const WRITERS = 8;

export const endpointsOf = (nodes: readonly NodeProcess[]) =>
  nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);

/** Writes through a client with default options, until `step` and all calls have ended. */
export async function underWrites(nodes: readonly NodeProcess[], step: () => Promise<unknown>) {
  const client = createClient({ endpoints: endpointsOf(nodes) });
  const failures: string[] = [];
  const callsMs: number[] = [];
  let [isOver, lastMs, pauseMs] = [false, performance.now(), 0];
  const write = async (_, writer: number) => {
    while (!isOver) {
      const startMs = performance.now();
      try {
        await client.set(`writer/${writer}`, callsMs.length);
        pauseMs = Math.max(pauseMs, performance.now() - lastMs);
        lastMs = performance.now();
        callsMs.push(lastMs - startMs);
      } catch (error) {
        failures.push(`${error}`);
      }
      await pause(10);
    }
  };
  const writers = Array.from({ length: WRITERS }, write);
  try {
    await step();
    await pause(1_000);
  } finally {
    isOver = true;
    await Promise.all(writers);
  }
  const sortedMs = callsMs.map(Math.round).sort((a, b) => a - b);
  const [fastestMs, slowestMs] = [sortedMs[0], sortedMs.at(-1)];
  return { failures, writes: callsMs.length, fastestMs, slowestMs, pauseMs: Math.round(pauseMs) };
}
