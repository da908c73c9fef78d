/**
 * The threads that run blocking calls. A call takes an idle thread or starts one, so it never waits
 * for another call. A process that makes no such call has no thread.
 */
import { closeSync, openSync } from "node:fs";
import { retryWithReservedFiles, withReservedFiles } from "../open-files";
import { type Call, type TaskReply, type TaskRequest, threadSource } from "./tasks";

/** The longest time for which the main thread pauses to lend the reserved file descriptors. */
const LEND_MS_MAX = 100;
/** An upper estimate of the file descriptors that the start of a thread needs. */
const START_FILES = 6;

const idle: Worker[] = [];
const busy = new Set<Worker>();
let keepsProcessAlive = true;

/** Sets whether unfinished calls keep the process alive. At first, they do. */
export function setKeepsProcessAlive(isEnabled: boolean): void {
  keepsProcessAlive = isEnabled;
  if (!isEnabled) for (const thread of busy) thread.unref();
}

/** Runs a task. Errors have the `code` of `node:fs`. */
export async function runOnThread(call: Call): Promise<unknown> {
  const thread = idle.pop() ?? retryWithReservedFiles(startThread);
  busy.add(thread);
  if (keepsProcessAlive) thread.ref();
  else thread.unref();
  const reply = await sendWithRetry(thread, call).finally(() => {
    thread.unref();
    busy.delete(thread);
  });
  idle.push(thread);
  if ("result" in reply) return reply.result;
  throw Object.assign(new Error(reply.error.message), { code: reply.error.code });
}

async function sendWithRetry(thread: Worker, call: Call): Promise<TaskReply> {
  const reply = await send(thread, call, 0);
  if ("result" in reply || reply.error.code !== "EMFILE") return reply;
  // The main thread pauses meanwhile, or it would accept connections into the reserve.
  return withReservedFiles(() => send(thread, call, LEND_MS_MAX));
}

function send(thread: Worker, call: Call, pauseMs: number): Promise<TaskReply> {
  const { promise, reject, resolve } = Promise.withResolvers<TaskReply>();
  // Bun delivers no other reply until this handler and its microtasks have returned. A caller that
  // blocks in one of them, as `expect().rejects` of `bun test` does, would wait forever.
  thread.onmessage = ({ data }: MessageEvent<TaskReply>) => setImmediate(resolve, data);
  thread.onerror = ({ message }) => reject(new Error(`a worker thread failed: ${message}`));
  post(thread, call, pauseMs);
  return promise;
}

/** Blocks until the thread has handled the request, but for at most `pauseMs`. */
function post(thread: Worker, call: Call | null, pauseMs: number): void {
  const handled = pauseMs > 0 ? new Int32Array(new SharedArrayBuffer(4)) : null;
  thread.postMessage({ call, handled } satisfies TaskRequest);
  if (handled !== null) Atomics.wait(handled, 0, 0, pauseMs);
}

/**
 * Bun ends the process if a starting thread finds no free file descriptor. So this throws unless
 * some are free, and pauses the main thread, which could give them to new connections.
 */
function startThread(): Worker {
  const probes: number[] = [];
  try {
    while (probes.length < START_FILES) probes.push(openSync("/", "r"));
  } finally {
    for (const descriptor of probes) closeSync(descriptor);
  }
  const thread = new Worker(URL.createObjectURL(new Blob([threadSource()])), { smol: true });
  post(thread, null, LEND_MS_MAX);
  return thread;
}
