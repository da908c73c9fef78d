/**
 * Listens to abort signals. Use this instead of `addEventListener` and `AbortSignal.any` for a
 * signal that can outlive the call: Node scans all listeners of a signal to add one, which is slow
 * with thousands, and the edge runtime of Next.js has no `AbortSignal.any`.
 */

/** The part of `Timers` with which a simulation removes the listeners of a discarded process. */
interface Process {
  discardSignal?(): AbortSignal;
}

/** The callbacks of each signal, which share one listener. */
const callbacksOf = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  for (const callback of callbacksOf.get(this) ?? []) callback();
}

const ignore = (): void => {};

/**
 * Calls `callback` when `signal` aborts, but not if it has already. Returns a function that removes
 * the callback.
 */
export function onAbort(
  timers: Process,
  signal: AbortSignal | undefined,
  callback: () => void,
): () => void {
  if (signal === undefined) return ignore;
  const callbacks = callbacksOf.get(signal) ?? new Set();
  if (callbacks.size === 0) {
    callbacksOf.set(signal, callbacks);
    signal.addEventListener("abort", notify);
  }
  const discarded = timers.discardSignal?.();
  const remove = () => {
    discarded?.removeEventListener("abort", remove);
    if (callbacks.delete(run) && callbacks.size === 0) signal.removeEventListener("abort", notify);
  };
  const run = () => {
    remove();
    callback();
  };
  callbacks.add(run);
  discarded?.addEventListener("abort", remove);
  return remove;
}

/**
 * Returns a signal that aborts with the first of `sources`. They retain it until then, so one of
 * them must abort when it is no longer needed.
 */
export function anySignal(
  timers: Process,
  ...sources: readonly (AbortSignal | undefined)[]
): AbortSignal {
  const aborted = sources.find((source) => source?.aborted);
  if (aborted !== undefined) return aborted;
  const controller = new AbortController();
  const removers = sources.map((source) =>
    onAbort(timers, source, () => {
      for (const remove of removers) remove();
      controller.abort(source?.reason);
    }),
  );
  return controller.signal;
}
