/**
 * Finds the function of `update` or `transact` that is making a call, across all clients.
 * `bypass.ts` shows how the depth of such a nested call prevents a deadlock.
 */
import { createAsyncStorage } from "../http/host";
import type { Access } from "./call-index";

/** A running function. */
export interface Caller {
  /** The number of functions around it. */
  readonly depth: number;
  onNestedCall(): void;
  /** Reports a write of a nested `update` or `transact`. */
  onNestedWrite(access: Access): void;
}

/** Timers and workers inherit the context, and can outlive the run. Its `caller` is then null. */
const storage = createAsyncStorage<{ caller: Caller | null }>();
let runningCount = 0;

/** Returns null outside any function, and "unknown" if the runtime cannot find out. */
export function currentCaller(): Caller | null | "unknown" {
  if (runningCount === 0) return null;
  return storage === null ? "unknown" : (storage.getStore()?.caller ?? null);
}

/** Attributes the calls of `work` to `caller`, until its result settles. */
export async function runAs<Result>(caller: Caller, work: () => Promise<Result>): Promise<Result> {
  const context: { caller: Caller | null } = { caller };
  runningCount++;
  try {
    return await (storage === null ? work() : storage.run(context, work));
  } finally {
    context.caller = null;
    runningCount--;
  }
}
