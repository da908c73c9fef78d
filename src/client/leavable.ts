/** Loops over events that can be left at any time. */
import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import type { StandardSchema } from "./schema";

/** A loop that throws `error` at its first iteration. */
async function* failing<Item>(error: unknown): AsyncGenerator<Item, void, undefined> {
  yield await Promise.reject<Item>(error);
}

/** Passes each item through `convert`. Returns `items` itself if there is no `schema`. */
export function withSchema<Item, Value>(
  items: AsyncGenerator<Item, void, undefined>,
  schema: StandardSchema<Value> | undefined,
  convert: (item: Item, schema: StandardSchema<Value>) => Promise<unknown>,
): AsyncGenerator<unknown, void, undefined> {
  if (!schema) return items;
  return (async function* () {
    for await (const item of items) yield await convert(item, schema);
  })();
}

/**
 * Checks the options of `call`, and starts its loop with an endpoint rotation of its own.
 * Has `return` end the events at once. A generator that waits for an event would handle it only
 * after that event, and keep its connection until then.
 */
export function leavable<Options extends CallOptions, Item>(
  calls: Calls,
  call: string,
  options: Options,
  begin: (calls: Calls, options: Options) => AsyncGenerator<Item, void, undefined>,
): AsyncGenerator<Item, void, undefined> {
  try {
    calls.checkOptions(call, options);
  } catch (error) {
    return failing(error);
  }
  const left = new AbortController();
  const ends = options.signal === undefined ? [] : [options.signal];
  const events = begin(calls.apart(), {
    ...options,
    signal: AbortSignal.any([left.signal, ...ends]),
  });
  const finish = events.return.bind(events);
  events.return = (value) => {
    left.abort();
    return finish(value);
  };
  return events;
}
