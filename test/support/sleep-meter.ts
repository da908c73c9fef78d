/** How long the running test has slept. `sleep-limit.ts` keeps the count. */
import { AsyncLocalStorage } from "node:async_hooks";

export interface Meter {
  sleptMs: number;
  hasProcess?: boolean;
  /** Where the sleep that exceeded the limit began. */
  excess?: Error;
}

export const meters = new AsyncLocalStorage<Meter>();
