/**
 * Incrementally rereads the state and compares it with the hash that was computed when each item
 * was written. This detects memory corruption even in items that are never accessed.
 *
 * Entries are applied between steps. Each change to an item that was already read also updates the
 * scrub's hash, so the scrub needs no pinned revision.
 */
import { MalformedError } from "../../codec/byte-reader";
import { FatalError } from "../../model/errors";
import type { CachedResult } from "./cached-result";
import type { KvState } from "./kv-state";
import type { SessionRecord } from "./sessions";
import { HashSum, hashCachedResult } from "./state-hash";

/** Fixed costs, in bytes, charged to each step's budget. */
const ITEM_COST = 1024;
const FREE_SLOT_COST = 16;
const RESULT_COST = 1024;

/** The data on disk is still valid, because a snapshot of a corrupt state is never completed. */
export const memoryCorrupted = (): FatalError =>
  new FatalError("memory_corrupted", "the state in memory is corrupt", {
    nextStep:
      "start the node again: it reloads its state from disk; if this happens again, test the " +
      "memory of this machine",
  });

export type ScrubResult = "more" | "end" | "damaged";

/** The second phase of a scrub, which checks the results that were cached when it began. */
interface ResultsPhase {
  readonly cachedResults: Iterator<CachedResult>;
  readonly expected: HashSum;
  readonly actual: HashSum;
}

export class StateScrub {
  #resultsPhase: ResultsPhase | null = null;

  constructor(readonly state: KvState) {}

  /** Checks roughly the next `bytes` bytes. After "end", the next call starts a new scrub. */
  read(bytes: number): ScrubResult {
    try {
      return this.#resultsPhase === null
        ? this.#readItems(bytes)
        : this.#readResults(bytes, this.#resultsPhase);
    } catch (error) {
      if (error instanceof MalformedError) return "damaged";
      throw error;
    }
  }

  #readItems(bytes: number): ScrubResult {
    const { hash, versions } = this.state;
    if (hash.isScrubComplete) hash.startScrub(versions.lastSlot);
    for (let left = bytes; left > 0 && !hash.isScrubComplete;) {
      const slot = hash.nextToRead;
      if (!versions.isKept(slot)) {
        hash.pass();
        left -= FREE_SLOT_COST;
        continue;
      }
      const item = versions.open(slot);
      left -= ITEM_COST + item.byteLength;
      hash.read(item);
      if (!versions.isConsistent(slot, item)) return "damaged";
    }
    if (!hash.isScrubComplete) return "more";
    if (!hash.isScrubConsistent) return "damaged";
    const expected = hash.cachedResults.copy();
    this.#resultsPhase = {
      cachedResults: allResults(this.state.cachedResults.view(), this.state.sessions.view()),
      expected,
      actual: new HashSum(),
    };
    return "more";
  }

  #readResults(bytes: number, { cachedResults, expected, actual }: ResultsPhase): ScrubResult {
    for (let left = bytes; left > 0; left -= RESULT_COST) {
      const next = cachedResults.next();
      if (next.done) {
        this.#resultsPhase = null;
        return actual.equals(expected) ? "end" : "damaged";
      }
      actual.add(hashCachedResult(next.value));
    }
    return "more";
  }
}

function* allResults(
  ordinary: Iterable<CachedResult>,
  sessions: readonly SessionRecord[],
): Generator<CachedResult, void> {
  yield* ordinary;
  for (const { results } of sessions) yield* results;
}
