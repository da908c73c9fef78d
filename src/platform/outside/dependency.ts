/**
 * Isolates what a running node uses outside its data directory: backups, TLS files, the audit log
 * and name lookups. Any of them can block forever, as a mount does when its server is gone.
 *
 * Such a call must run neither on the main thread nor in the runtime's pool, which also syncs the
 * log and has few threads. So it runs synchronously on a worker thread. A blocked call cannot be
 * cancelled, so each dependency has at most one unfinished call, which bounds the number of
 * threads. Its work resumes when that call returns.
 */
import type { HungDependency } from "../../base/hung-dependency";
import type { Tasks } from "./tasks";
import { runOnThread } from "./threads";

/** A dependency counts as hung once a call has taken this long. */
export const HUNG_MS = 5_000;

interface UnfinishedCall {
  readonly effect: string;
  readonly startedMs: number;
  readonly settled: Promise<unknown>;
}

/** By the name of the dependency. Like the threads, this is shared by the whole process. */
const unfinished = new Map<string, UnfinishedCall>();

/** Network requests hold no thread, so a server can have several. Its oldest one is reported. */
const requests = new Set<readonly [name: string, request: UnfinishedCall]>();

/** Waits for a network request, and reports its server as hung if that takes too long. */
export function trackRequest<T>(name: string, effect: string, response: Promise<T>): Promise<T> {
  const request = [name, { effect, startedMs: performance.now(), settled: response }] as const;
  requests.add(request);
  return response.finally(() => requests.delete(request));
}

/** Returns the dependencies that are hung now. */
export const hungDependencies = (): readonly HungDependency[] =>
  [...unfinished, ...new Map([...requests].reverse())]
    .map(([name, { effect, startedMs }]) => ({
      name,
      effect,
      forMs: performance.now() - startedMs,
    }))
    .filter(({ forMs }) => forMs >= HUNG_MS);

/** Instances with the same name are the same dependency. See `HungDependency` for the texts. */
export class Dependency {
  constructor(
    private readonly name: string,
    private readonly effect: string,
  ) {}

  /** How long the unfinished call has taken, or 0 if there is none. */
  get blockedMs(): number {
    const call = unfinished.get(this.name);
    return call === undefined ? 0 : performance.now() - call.startedMs;
  }

  /** Runs a task after the unfinished call. Throws at once if that call is hung. */
  async call<Task extends keyof Tasks>(
    task: Task,
    ...args: Parameters<Tasks[Task]>
  ): Promise<ReturnType<Tasks[Task]>> {
    const { effect, name } = this;
    while (unfinished.has(name)) {
      if (this.blockedMs >= HUNG_MS) throw new Error(`${name} does not respond`);
      await unfinished.get(name)?.settled;
    }
    const result = runOnThread({ task, args }).finally(() => unfinished.delete(name));
    unfinished.set(name, { effect, startedMs: performance.now(), settled: result.catch(() => {}) });
    return result as Promise<ReturnType<Tasks[Task]>>;
  }
}
