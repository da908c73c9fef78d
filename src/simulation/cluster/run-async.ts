/** Advances virtual time for code that uses promises. */

import { realTimer } from "../runtime/real-timers";
import type { SimulatedCluster } from "./cluster";

const WAIT_MS_MAX = 60_000;

/** Undefined in browsers. */
const setImmediate = realTimer("setImmediate");

/** One channel serves all calls, because creating one costs more than a message does. */
let channel: InstanceType<typeof MessageChannel> | null = null;
const waiters: (() => void)[] = [];

/** Resolves in a later task of the real event loop, and so after all pending microtasks. */
export function nextTask(): Promise<void> {
  return new Promise((resolve) => {
    if (setImmediate !== undefined) {
      setImmediate(resolve);
      return;
    }
    // Browsers delay nested timers by 4 ms, but not messages.
    channel ??= new MessageChannel();
    const { port1, port2 } = channel;
    port1.onmessage = () => {
      waiters.shift()?.();
      // Outside a browser, a port with a listener would keep the process alive.
      if (waiters.length === 0) port1.onmessage = null;
    };
    waiters.push(resolve);
    port2.postMessage(null);
  });
}

/**
 * Runs events until `promise` settles, and returns its result. All microtasks run between two
 * events, so the run is deterministic. Throws if it takes more than `ms` of virtual time.
 */
export async function runUntilSettled<T>(
  cluster: SimulatedCluster,
  promise: Promise<T>,
  ms: number = WAIT_MS_MAX,
): Promise<T> {
  let isSettled = false;
  const settle = () => {
    isSettled = true;
  };
  promise.then(settle, settle);
  const untilMs = cluster.clock.nowMs + ms;
  for (await nextTask(); !isSettled; await nextTask()) {
    if (!cluster.step(untilMs)) throw new Error(`not settled within ${ms} ms of virtual time`);
  }
  return promise;
}
