/** Finds the writes that undo the changes to a prefix between two revisions. */
import type { KeyValue } from "../../../client/index";
import { mayBeInQueue } from "../../../client/queue/store";
import type { Context } from "../context";
import { formatKeyCount } from "../format";
import { findStates, type RestoredState, restoreStates } from "../jobs";
import { createProgress } from "../progress";
import {
  compareVersions,
  type Difference,
  isEquivalent,
  isLeased,
  toDifference,
  type Wanted,
  wantedOf,
} from "./differences";
import { listVersions, type Span, type Versions } from "./versions";

/**
 * It holds the old values, so that the rollback can finish even if its own writes cause that
 * history to be compacted.
 */
export interface Plan {
  readonly keys: readonly Difference[];
  /** The keys of each job, which are written together or not at all. */
  readonly jobs: readonly (readonly Difference[])[];
}

export async function planRollback(context: Context, span: Span): Promise<Plan> {
  const progress = createProgress(context);
  const differences: Difference[] = [];
  const queueKeys = new Map<string, Versions>();
  let compared = 0;
  for await (const versions of listVersions(context, span)) {
    const difference = compareVersions(versions);
    if (difference !== null) differences.push(difference);
    if (mayBelongToJob(versions)) queueKeys.set(versions.key, versions);
    compared++;
    progress(() => `compared ${formatKeyCount(compared)}`);
  }
  const jobs = findJobs(queueKeys, context.wallMs());
  const keysOfJobs = new Set(
    jobs.flatMap(({ leftovers, wanted }) => [...wanted.keys(), ...leftovers]),
  );
  return {
    keys: differences.filter(({ key, key_encoding }) => key_encoding || !keysOfJobs.has(key)),
    jobs: jobs.map((job) => compareJob(job, queueKeys)).filter((job) => job.length > 0),
  };
}

const mayBelongToJob = ({ from, key, key_encoding, to }: Versions): boolean =>
  key_encoding === undefined && mayBeInQueue(key) && !isLeased(to) && !isLeased(from);

/** The keys that a rollback must consider together. */
interface Job {
  readonly valueKey: string;
  /** What the value and each state key must hold after the rollback. */
  readonly wanted: ReadonlyMap<string, Wanted | null>;
  readonly leftovers: readonly string[];
}

/** Returns each job that exists at either revision. The old ones come last, in their order. */
function findJobs(keys: ReadonlyMap<string, Versions>, nowMs: number): Job[] {
  const itemsAt = (side: "to" | "from" | "current") =>
    [...keys.values()].flatMap((versions) => versions[side]?.item ?? []);
  const oldStates = findStates(itemsAt("to"), (key) => keys.get(key)?.to !== undefined);
  const fromStates = findStates(itemsAt("from"), (key) => keys.has(key));
  const currentStates = findStates(itemsAt("current"), (key) => keys.has(key));

  const toJob = (valueKey: string, restored?: RestoredState<KeyValue>): Job => {
    const oldOf = (key: string) => wantedOf(keys.get(key)?.to);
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
  const added = [...fromStates.keys()].filter((valueKey) => !oldStates.has(valueKey));
  return [
    ...added.map((valueKey) => toJob(valueKey)),
    ...restoreStates(oldStates, nowMs).map((old) => toJob(old.state.valueKey, old)),
  ];
}

const ABSENT = { to: undefined, from: undefined, current: undefined, isWrittenSince: false };

/**
 * Returns the writes of a job. They include a value that has not changed, because its revision is
 * what keeps a repeated rollback from adding a second state.
 */
function compareJob({ valueKey, wanted }: Job, keys: ReadonlyMap<string, Versions>): Difference[] {
  const versionsOf = (key: string): Versions => keys.get(key) ?? { key, ...ABSENT };
  const all = [...wanted.keys()].map(versionsOf);
  const isAsBefore = (side: "from" | "current") =>
    all.every((versions) => isEquivalent(versions.to, versions[side]));
  if (isAsBefore("from") || isAsBefore("current")) return [];
  // If the value was deleted, a worker that drops the state only completes that mistake.
  const value = versionsOf(valueKey);
  const hasConflict = (value.from ? all : [value]).some(({ isWrittenSince }) => isWrittenSince);
  return all
    .map((one) => toDifference(one, wanted.get(one.key) ?? null, hasConflict ? "conflict" : null))
    .filter((difference) => difference.wanted !== null || difference.modRevision !== 0);
}
