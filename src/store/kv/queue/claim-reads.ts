/** Reads what one worker holds. It reads the newest state, so no entry may be unfinished. */
import { assert } from "../../../base/assert";
import { queueKey } from "../../../model/queue/keys";
import type { ClaimedJob, ClaimsQuery, WorkerClaims } from "../../../model/queue/requests";
import { revision, type Value } from "../../../model/types";
import type { Slot } from "../item-memory";
import type { KvState } from "../kv-state";
import type { ReadView } from "../read-view";
import { findKey, firstEventAfter } from "../reads";
import type { Located } from "./job-reads";
import { findClaimKeys, hasWork, isSuspectNext } from "./job-selection";
import { type JobState, newestOf, parseState } from "./job-states";

/** The size of a claim in a response, apart from its ID and its value. */
const CLAIM_BYTES = 64;
/** Only a hand deletes the value of a claimed job. Its handler then gets null. */
const NO_VALUE: Value = { kind: "json", json: "null" };

export function findClaims(
  view: ReadView,
  query: ClaimsQuery,
  wallMs: number,
): Located<WorkerClaims> {
  const { state } = view;
  const { versions } = state;
  assert(state.unfinished === null, "claims are read between entries");
  const { after, queue, worker } = query.claim;
  const deadlineMs = newestOf(state, queueKey(queue, "workers", worker))?.deadlineMs;
  const older: Slot[] = [];
  const newer: Slot[] = [];
  for (const id of findClaimKeys(state, queue, worker)) {
    const slot = versions.newest(id);
    (versions.revisionOf(slot) > after ? newer : older).push(slot);
  }
  const parse = (slots: readonly Slot[]): JobState[] =>
    slots.flatMap((slot) => parseState(queue, "active", versions.open(slot)) ?? []);
  const claims = parse(inClaimOrder(state, newer));
  const values = claims.map(({ id }) =>
    findKey(view, { key: queueKey(queue, "jobs", id), end: null }),
  );
  const held = older.length === query.known ? null : parse(older);
  const fields = {
    isAlive: deadlineMs !== undefined,
    expiresInMs: Math.max(0, (deadlineMs ?? 0) - view.timeMs),
    held: held?.map(({ id, revision: token }) => ({ id, token })) ?? null,
    hasWork: newer.length === 0 && hasWork(state, query.claim, wallMs),
    // An HTTP claim takes a suspect in any case.
    isSuspectNext: query.claim.ttlMs === 0 && isSuspectNext(state, query.claim, wallMs),
  };
  const toJob = (
    { attempts, id, isSuspect, revision: token }: JobState,
    at: number,
  ): ClaimedJob => {
    const value = values[at]?.items()[0]?.value ?? NO_VALUE;
    return { id, token, attempt: attempts, isSuspect, value };
  };
  const valueBytes = values.reduce((sum, { byteLength }) => sum + byteLength, 0);
  return {
    byteLength: valueBytes + (claims.length + (held?.length ?? 0)) * CLAIM_BYTES,
    load: () => ({ ...fields, jobs: claims.map(toJob) }),
  };
}

/**
 * Claims sort by their IDs. A worker's unknown claims come from one entry, whose changes are in the
 * order of the queue. Once those are compacted, any order is safe.
 */
function inClaimOrder(state: KvState, slots: readonly Slot[]): readonly Slot[] {
  const { events, versions } = state;
  const [first] = slots;
  if (first === undefined || slots.length === 1) return slots;
  const token = versions.revisionOf(first);
  const unordered = new Set(slots);
  const ordered: Slot[] = [];
  let at = firstEventAfter(state, revision(token - 1));
  for (; at < events.end && versions.revisionOf(events.at(at)) === token; at++) {
    if (unordered.delete(events.at(at))) ordered.push(events.at(at));
  }
  return [...ordered, ...unordered];
}
