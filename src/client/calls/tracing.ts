/**
 * Publishes the client's public calls on a `TracingChannel` of `node:diagnostics_channel`. Each
 * class lists its calls once with `traceCalls`. Subscribers never get values or results.
 */
import { invalidValue } from "../http/error-mapping";
import { isClientError } from "../model/errors";
import type { Calls } from "./calls";

/** The message of the tracing channel `balsa:call`. All events of one call get the same object. */
export interface CallTrace {
  /** The name of the call, such as `get` or `queue.add`. */
  readonly operation: string;
  /** The full key or prefix, or the name of the lock or queue, if the call names exactly one. */
  readonly key: string | undefined;
  /** The host of the endpoint that the client was using when the call started. */
  readonly serverAddress: string;
  readonly serverPort: number;
  /** What the call threw, from the `error` event on. */
  readonly error?: unknown;
}

type EventName = "start" | "end" | "asyncStart" | "asyncEnd" | "error";
interface TracingChannel extends Record<EventName, { readonly hasSubscribers: boolean }> {
  tracePromise(run: () => Promise<void>, trace: CallTrace): Promise<void>;
}
interface Globals {
  readonly process?: {
    getBuiltinModule?(name: string): { tracingChannel?(name: string): TracingChannel } | undefined;
  };
}

/** Null where the host has no such module. Bundlers see no import of it. */
const channel = openChannel();

function openChannel(): TracingChannel | null {
  try {
    const module = (globalThis as Globals).process?.getBuiltinModule?.("diagnostics_channel");
    return module?.tracingChannel?.("balsa:call") ?? null;
  } catch {
    // Edge runtimes replace Node's functions with stubs that throw.
    return null;
  }
}

/** Not every runtime has `hasSubscribers` on the tracing channel itself. */
const hasSubscribers = (events: TracingChannel): boolean =>
  events.start.hasSubscribers ||
  events.end.hasSubscribers ||
  events.asyncStart.hasSubscribers ||
  events.asyncEnd.hasSubscribers ||
  events.error.hasSubscribers;

/** The names of the methods that return a promise. */
type CallName<Target> = string &
  {
    [Name in keyof Target]: Target[Name] extends (...args: never[]) => Promise<unknown>
      ? Name
      : never;
  }[keyof Target];

/** No call has more than three arguments. A rest parameter would allocate an array. */
type Method<Target> = (this: Target, a: unknown, b: unknown, c: unknown) => Promise<unknown>;

/** Returns the runner of a call, and what it works on, given its first argument. */
type Describe<Target> = (target: Target, first: unknown) => readonly [calls: Calls, key?: unknown];

/** Makes the methods `names` publish their calls as `prefix` and their name. */
export function traceCalls<Target extends object>(
  prototype: Target,
  names: readonly CallName<Target>[],
  describe: Describe<Target>,
  prefix = "",
): void {
  if (channel === null) return;
  for (const name of names) {
    const method = Reflect.get(prototype, name) as Method<Target>;
    const publish: Method<Target> = function (a, b, c) {
      const trace = createTrace(prefix + name, ...describe(this, a));
      return runTraced(channel, trace, () => method.call(this, a, b, c));
    };
    // A closure in this function would be allocated even without a subscriber.
    const traced: Method<Target> = function (a, b, c) {
      return (hasSubscribers(channel) ? publish : method).call(this, a, b, c);
    };
    Object.defineProperty(prototype, name, { value: traced });
  }
}

/** Returns `step`, or with a subscriber a function that publishes each of its calls. */
export function traceFunction<Input, Result>(
  operation: string,
  calls: Calls,
  key: unknown,
  step: (input: Input) => Promise<Result>,
): (input: Input) => Promise<Result> {
  if (channel === null || !hasSubscribers(channel)) return step;
  return (input) => runTraced(channel, createTrace(operation, calls, key), () => step(input));
}

function createTrace(operation: string, calls: Calls, key?: unknown): CallTrace {
  const { hostname, port, protocol } = new URL(calls.endpoints.current);
  return {
    operation,
    key: typeof key === "string" ? key : undefined,
    serverAddress: hostname.replaceAll(/[[\]]/g, ""),
    serverPort: Number(port || (protocol === "https:" ? 443 : 80)),
  };
}

/** The channel adds a promise's result to the trace, so it gets a promise without one. */
async function runTraced<Result>(
  events: TracingChannel,
  trace: CallTrace,
  run: () => Promise<Result>,
): Promise<Result> {
  let outcome: Promise<Result> | undefined;
  const observe = async () => {
    outcome = run();
    await outcome.catch((error: unknown) => Promise.reject(withoutValues(error, trace)));
  };
  // The caller gets the original error below.
  await events.tracePromise(observe, trace).catch(() => {});
  return outcome ?? run();
}

/** The issues that a schema reports can quote the value. */
const withoutValues = (error: unknown, { key = "a key" }: CallTrace): unknown =>
  isClientError(error, "invalid_value")
    ? invalidValue(key, [{ message: "details omitted" }], error.facts.outcome)
    : error;
