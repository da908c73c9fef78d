/**
 * A program that sets and gets keys through a client library, as an application does.
 *
 * Node's timers are up to a millisecond late, which is longer than many calls take. A second thread
 * therefore sleeps until each arrival of an open loop, and wakes the main thread as a socket would.
 */
import { once } from "node:events";
import { isMainThread, parentPort, Worker } from "node:worker_threads";
import { Callers, type ClosedLoop, nowMs, type OpenLoop, type Scheduler } from "./callers";
import { readChoice, serveLoads } from "./protocol";
import { connect } from "./stores";

function sendArrivals(timesMs: readonly number[]): void {
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  for (const timeMs of timesMs) {
    while (nowMs() < timeMs) Atomics.wait(neverNotified, 0, 0, timeMs - nowMs());
    parentPort?.postMessage(timeMs);
  }
}

async function startScheduler(): Promise<Scheduler> {
  const thread = new Worker(new URL(import.meta.url));
  await once(thread, "message");
  return (timesMs, onArrival) => {
    thread.removeAllListeners("message").on("message", onArrival).postMessage(timesMs);
  };
}

if (isMainThread) {
  const callers = new Callers(await connect(readChoice()));
  let scheduler: Scheduler | undefined;
  await serveLoads(async (load: ClosedLoop | OpenLoop) => {
    if ("callers" in load) return callers.runClosed(load);
    scheduler ??= await startScheduler();
    return callers.runOpen(load, scheduler);
  });
} else parentPort?.on("message", sendArrivals).postMessage("ready");
