/** Decides what a rollback does with the jobs of queues, whose keys it writes together. */

import { sideKey } from "../../../model/queue/keys";
import { createCollector } from "../../../platform/memory";
import { collectingGarbage, JOB_GARBAGE_BYTES } from "../batches";
import {
  findStates,
  mayBeInQueue,
  mayBeState,
  type ReleasedStates,
  type RestoredState,
  restoreStates,
} from "../restored-jobs";
import {
  type Difference,
  isEquivalent,
  isLeased,
  KeptValue,
  valueBytes,
  type Wanted,
  wantedOf,
} from "./differences";
import type { Version, Versions } from "./versions";

interface StateItem {
  readonly key: string;
  readonly value: unknown;
}

/** What is needed of a key's versions. Their values could be three times the size of the queue. */
interface QueueKey {
  /** What the key held at `toRevision`. */
  readonly old: Wanted | null;
  /** The current revision, or 0 if the key does not exist. */
  readonly modRevision: number;
  readonly existsAtFrom: boolean;
  /** Whether the writes to undo have left it as it was. */
  readonly isUnchanged: boolean;
  /** Whether it is now as it was at `toRevision`. */
  readonly isRestored: boolean;
  readonly isWrittenSince: boolean;
}

const ABSENT: QueueKey = {
  old: null,
  modRevision: 0,
  existsAtFrom: false,
  isUnchanged: true,
  isRestored: true,
  isWrittenSince: false,
};

/** The keys that a rollback must consider together. */
interface Job {
  readonly valueKey: string;
  /** What the value and each state key must hold after the rollback. */
  readonly wanted: ReadonlyMap<string, Wanted | null>;
  readonly leftovers: readonly string[];
}

export interface JobPlan {
  /** The differences of each job. */
  readonly jobs: readonly (readonly Difference[])[];
  /** The changed keys that belong to a job, and so must not be written alone. */
  readonly changedKeys: ReadonlySet<string>;
}

export class JobPlanner {
  readonly #keys = new Map<string, QueueKey>();
  readonly #collect = createCollector();
  /** The keys that have the form of a state, at each revision. */
  readonly #states: Record<"to" | "from" | "current", StateItem[]> = {
    to: [],
    from: [],
    current: [],
  };

  /** Ignores a key that cannot belong to a job. */
  add({ current, from, isWrittenSince, key, key_encoding, to }: Versions): void {
    if (key_encoding !== undefined || !mayBeInQueue(key) || isLeased(to) || isLeased(from)) return;
    const bytes = valueBytes((to ?? from ?? current)?.item.value ?? "");
    this.#collect(JOB_GARBAGE_BYTES + bytes);
    const asState = (version: Version | undefined): StateItem | null =>
      version && mayBeState(version.item) ? { key, value: version.item.value } : null;
    const isUnchanged = isEquivalent(to, from);
    const oldState = asState(to);
    const fromState = isUnchanged ? oldState : asState(from);
    const currentState = isWrittenSince ? asState(current) : fromState;
    if (oldState) this.#states.to.push(oldState);
    if (fromState) this.#states.from.push(fromState);
    if (currentState) this.#states.current.push(currentState);
    const isKept = to !== undefined && isUnchanged && oldState === null;
    this.#keys.set(key, {
      old: isKept ? { value: new KeptValue(bytes), expiresAtMs: to.expiresAtMs } : wantedOf(to),
      modRevision: current?.item.mod_revision ?? 0,
      existsAtFrom: from !== undefined,
      isUnchanged,
      isRestored: isEquivalent(to, current),
      isWrittenSince,
    });
  }

  plan(nowMs: number, prioritized: ReleasedStates): JobPlan {
    const jobs: Difference[][] = [];
    const changedKeys = new Set<string>();
    for (const job of this.#findJobs(nowMs, prioritized)) {
      this.#collect(JOB_GARBAGE_BYTES);
      for (const key of [...job.wanted.keys(), ...job.leftovers]) {
        if (!this.#get(key).isUnchanged) changedKeys.add(key);
      }
      const differences = this.#compare(job);
      if (differences.length > 0) jobs.push(differences);
    }
    return { jobs, changedKeys };
  }

  #get(key: string): QueueKey {
    return this.#keys.get(key) ?? ABSENT;
  }

  /** Yields each job that exists at either revision. The old ones come last, in their order. */
  *#findJobs(nowMs: number, prioritized: ReleasedStates): Generator<Job> {
    const oldOf = (key: string) => this.#get(key).old;
    const hasKey = (key: string) => this.#keys.has(key);
    const oldStates = findStates(collectingGarbage(this.#states.to), (key) => oldOf(key) !== null);
    const fromStates = findStates(collectingGarbage(this.#states.from), hasKey);
    const currentStates = findStates(collectingGarbage(this.#states.current), hasKey);

    const toJob = (valueKey: string, restored?: RestoredState<StateItem>): Job => {
      // A later entry for the same key replaces an earlier one.
      const wanted = new Map([[valueKey, oldOf(valueKey)]]);
      for (const state of [fromStates.get(valueKey), currentStates.get(valueKey)]) {
        if (state) wanted.set(state.key, null);
      }
      if (restored === undefined) return { valueKey, wanted, leftovers: [] };
      const { released, state } = restored;
      wanted.set(state.key, released ? null : oldOf(state.key));
      if (released) wanted.set(released.key, { value: released.value, expiresAtMs: null });
      return { valueKey, wanted, leftovers: state.leftovers.map(({ key }) => key) };
    };
    for (const { id, queue, valueKey } of fromStates.values()) {
      if (!oldStates.has(valueKey)) yield this.#withMarker(toJob(valueKey), queue, id);
    }
    for (const old of restoreStates(oldStates, nowMs, prioritized)) {
      yield toJob(old.state.valueKey, old);
    }
  }

  /** If a job is not deleted, for example because it has run, its ID must stay refused. */
  #withMarker(job: Job, queue: string, id: string): Job {
    const key = sideKey(queue, "once", id);
    const { existsAtFrom, isWrittenSince, old } = this.#get(key);
    const isDeleted = old === null && existsAtFrom && !isWrittenSince;
    return isDeleted ? { ...job, wanted: new Map(job.wanted).set(key, null) } : job;
  }

  /**
   * Returns the writes of a job. They include a value that has not changed, because its revision is
   * what keeps a repeated rollback from adding a second state.
   */
  #compare({ valueKey, wanted }: Job): Difference[] {
    const all = [...wanted.keys()].map((key) => this.#get(key));
    if (all.every((key) => key.isUnchanged) || all.every((key) => key.isRestored)) return [];
    // If the value was deleted, a worker that drops the state only completes that mistake.
    const value = this.#get(valueKey);
    const hasConflict = (value.existsAtFrom ? all : [value]).some((key) => key.isWrittenSince);
    return [...wanted]
      .map(
        ([key, version]): Difference => ({
          key,
          wanted: version,
          modRevision: this.#get(key).modRevision,
          skipped: hasConflict ? "conflict" : null,
        }),
      )
      .filter((difference) => difference.wanted !== null || difference.modRevision !== 0);
  }
}
