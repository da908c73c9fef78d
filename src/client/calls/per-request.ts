/**
 * Separates the requests that share a client in an edge runtime. There, timers and connections
 * belong to the request that created them, and are dropped without notice when it ends. A call must
 * therefore never wait for a call of another request, or share a batch or a timer with it.
 *
 * These runtimes do not identify the current request. But they run all microtasks of one request
 * before they continue with another, so state that lasts until the next microtask is never shared.
 */
import type { CallName } from "../arguments/option-checks";
import type { ClientRuntime } from "../http/runtime";

/** State that concurrent calls share. A call keeps the instance that it has started with. */
export class PerRequest<State> {
  private state: State | null = null;

  /** Unless the runtime is request-scoped, `create` is called once. */
  constructor(
    private readonly runtime: ClientRuntime,
    private readonly create: () => State,
  ) {}

  get current(): State {
    return this.state ?? this.begin();
  }

  private begin(): State {
    if (this.runtime.isRequestScoped) {
      void Promise.resolve().then(() => {
        this.state = null;
      });
    }
    this.state = this.create();
    return this.state;
  }
}

/** The calls that keep working in the background after they have returned. */
const BACKGROUND_CALLS: ReadonlyMap<CallName, string> = new Map([
  ["lease", "use lock, or leases.grant and leases.renew"],
  ["register", "use set with ttlMs"],
  ["mirror", "use get or list"],
  ["queue.work", "run the worker in a long-lived process"],
]);

/** Returns why a request-scoped runtime cannot support `call`, or null if it can. */
export function describeUnsupportedCall(call: CallName): string | null {
  const advice = BACKGROUND_CALLS.get(call);
  if (advice === undefined) return null;
  return `${call} works in the background, which this runtime stops when a request ends: ${advice}`;
}
