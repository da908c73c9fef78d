/**
 * Hashes what a run computes: each node's result and state after every entry, and the history of
 * the clients. The trace hash covers only timing and the messages between nodes.
 */
import { type Attempt, type AttemptOptions, attempt } from "../../test/checker/attempt";
import type { Run } from "../../test/checker/run";
import type { Scenario } from "../../test/checker/scenario";

export interface HashedAttempt extends Attempt {
  readonly resultsHash: string;
}

function toJsonValue(_key: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return Bun.hash.crc32(value);
  if (value instanceof Map || value instanceof Set) return [...value];
  return typeof value === "bigint" ? `${value}` : value;
}

/** Runs a scenario as `attempt` does, and adds the hash of its results. */
export function hashedAttempt(scenario: Scenario, options: AttemptOptions): HashedAttempt {
  const hasher = new Bun.CryptoHasher("sha256");
  const add = (value: unknown) => hasher.update(JSON.stringify(value, toJsonValue));
  let history: Run["clients"]["history"] | undefined;
  const watch = (run: Run): void => {
    history = run.clients.history;
    run.cluster.observe({
      onApplied({ id, running }, { index }, result) {
        const state = running?.projection.hasUnfinishedEntry ? null : running?.projection.stateHash;
        add([id, index, result, state]);
      },
    });
    options.watch?.(run);
  };
  const tried = attempt(scenario, { ...options, watch });
  add(history?.operations);
  return { ...tried, resultsHash: hasher.digest("hex").slice(0, 16) };
}
