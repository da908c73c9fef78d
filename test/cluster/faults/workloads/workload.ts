/** What the workloads of `leader-kill.test.ts` have in common. Each uses keys of its own. */
import { type Client, createClient } from "../../../../src/client";
import type { Cluster } from "../../harness/cluster";
import { endpointsOf } from "../../harness/steady-writes";

export interface Workload {
  /** One for each concurrent caller. The test repeats each until the last kill is over. */
  readonly steps: readonly (() => Promise<unknown>)[];
  /** The work done so far. The test waits for one more unit while each killed leader is down. */
  progress(): number;
  /** Checks the results after all steps have returned. */
  verify(kills: number): Promise<void> | void;
}

/** Longer than any election, so that no call times out. */
const TIMEOUT_MS = 60_000;

/** Returns a client of all nodes, which tries the one at position `first` first. */
export function clientOf({ nodes }: Cluster, first: number): Client {
  const at = first % nodes.length;
  const endpoints = endpointsOf([...nodes.slice(at), ...nodes.slice(0, at)]);
  return createClient({ endpoints, timeoutMs: TIMEOUT_MS });
}

/** Returns the same step for `callers` callers. */
export const repeated = (callers: number, step: () => Promise<unknown>): Workload["steps"] =>
  Array.from({ length: callers }, () => step);
