/** Finds the writes that undo the changes to a prefix between two revisions. */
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
  isWrittenSince,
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
  const keysOfJobs = new Set(jobs.flat().map(({ versions }) => versions.key));
  return {
    keys: differences.filter(({ key, key_encoding }) => key_encoding || !keysOfJobs.has(key)),
    jobs: jobs.map(compareJob).filter((job) => job.length > 0),
  };
}

const mayBelongToJob = ({ from, key, key_encoding, to }: Versions): boolean =>
  key_encoding === undefined && mayBeInQueue(key) && !isLeased(to) && !isLeased(from);

/** A key of a job, and what it must hold after the rollback. */
interface JobKey {
  readonly versions: Versions;
  readonly wanted: Wanted | null;
}

interface StateItem {
  readonly key: string;
  readonly value: unknown;
  readonly versions: Versions;
}

/** Returns the keys of each job that exists at either revision, in the order of the old jobs. */
function findJobs(keys: ReadonlyMap<string, Versions>, nowMs: number): JobKey[][] {
  const itemsAt = (side: "to" | "from"): StateItem[] =>
    [...keys.values()].flatMap((versions) => {
      const version = versions[side];
      return version ? { key: versions.key, value: version.item.value, versions } : [];
    });
  const oldStates = findStates(itemsAt("to"), (key) => keys.get(key)?.to !== undefined);
  const newStates = findStates(itemsAt("from"), (key) => keys.has(key));
  const versionsOf = (key: string): Versions =>
    keys.get(key) ?? { key, to: undefined, from: undefined, current: undefined };

  const keysOf = (valueKey: string, restored?: RestoredState<StateItem>): JobKey[] => {
    // A later entry for the same key replaces an earlier one.
    const wanted = new Map([[valueKey, wantedOf(versionsOf(valueKey).to)]]);
    const newState = newStates.get(valueKey);
    if (newState) wanted.set(newState.key, null);
    if (restored) {
      const { released, state } = restored;
      wanted.set(state.key, released ? null : wantedOf(state.item.versions.to));
      if (released) wanted.set(released.key, { value: released.value, expiresAtMs: null });
    }
    return [...wanted].map(([key, value]) => ({ versions: versionsOf(key), wanted: value }));
  };
  const added = [...newStates.keys()].filter((valueKey) => !oldStates.has(valueKey));
  return [
    ...added.map((valueKey) => keysOf(valueKey)),
    ...restoreStates(oldStates, nowMs).map((old) => keysOf(old.state.valueKey, old)),
  ];
}

/**
 * Returns the writes of a job. They include a value that has not changed, because its revision is
 * what keeps a repeated rollback from adding a second state.
 */
function compareJob(keys: readonly JobKey[]): Difference[] {
  const isAsBefore = (side: "from" | "current") =>
    keys.every(({ versions }) => isEquivalent(versions.to, versions[side]));
  if (isAsBefore("from") || isAsBefore("current")) return [];
  const skipped = keys.some(({ versions }) => isWrittenSince(versions)) ? "conflict" : null;
  return keys
    .filter(({ versions, wanted }) => wanted !== null || versions.from !== undefined)
    .map(({ versions, wanted }) => toDifference(versions, wanted, skipped));
}
