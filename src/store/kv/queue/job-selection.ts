/**
 * Selects the jobs that `claimJobs` takes. It changes nothing, so a node also uses it to learn
 * whether a claim is worth an entry.
 *
 * It merges `ready` with the due part of `delayed`, by position. A due job with a priority sorts by
 * its time, so it is first *promoted*: it joins the merge again at its ready position.
 *
 *     ready      00 10:02 A     03 10:00 B
 *     delayed    00 10:01 C (tag 1)    00 10:03 D    00 10:04 E (tag 5)
 *     order      A, D, C, B, E
 *
 * A claim of three takes A, D and C, and moves E to `ready`, so that no later claim passes it
 * again.
 */
import { assert } from "../../../base/assert";
import {
  type ClaimJobs,
  JOB_BYTES_CLAIMED_MAX,
  JOBS_CLAIMED_MAX,
  JOBS_HELD_MAX,
  JOBS_PROMOTED_MAX,
  JOBS_SKIPPED_MAX,
} from "../../../model/job-operations";
import {
  claimKey,
  pausedKey,
  queueKey,
  type WaitingFolder,
  waitingPrefix,
} from "../../../model/queue/keys";
import { isTagged, positionPrefix, readyPosition } from "../../../model/queue/positions";
import type { Key } from "../../../model/types";
import { type KeyId, NO_KEY } from "../key-index";
import type { KvState } from "../kv-state";
import { type JobState, newestOf, parseState } from "./job-states";

export interface Selection {
  readonly claimed: readonly JobState[];
  /** Due jobs with a priority that were not claimed. They move to `ready`. */
  readonly promoted: readonly JobState[];
  /** States whose job has no value. They are deleted. */
  readonly stray: readonly JobState[];
  /** How many keys were read. */
  readonly work: number;
}

type Claimant = Pick<ClaimJobs, "queue" | "takesSuspect" | "worker">;

const NOTHING: Selection = { claimed: [], promoted: [], stray: [], work: 0 };

/** Returns the keys of a worker's claims, in the order of their IDs. */
export const findClaimKeys = (state: KvState, queue: Key, worker: string, limit = JOBS_HELD_MAX) =>
  state.versions.findLive(claimKey(queue, worker), queueKey(queue, "active", `${worker}0`), limit);

/** The end of the delayed jobs that are due. */
export const dueEnd = (queue: Key, wallMs: number): Key =>
  queueKey(queue, "delayed", positionPrefix(0, wallMs + 1));

export function selectJobs(state: KvState, claim: ClaimJobs, wallMs: number): Selection {
  const { held, slots } = countSlots(state, claim);
  const selection = slots > 0 ? new Selector(state, claim, slots).select(wallMs) : NOTHING;
  return { ...selection, work: selection.work + held };
}

/** Whether a claim would change a key. */
export function hasWork(state: KvState, claim: ClaimJobs, wallMs: number): boolean {
  return countSlots(state, claim).slots > 0 && hasSelection(state, claim, wallMs);
}

/** Whether a worker with a free slot would change a key, unless the queue is paused. */
export function hasSelection(state: KvState, claimant: Claimant, wallMs: number): boolean {
  const { claimed, promoted, stray } = new Selector(state, claimant, 1, true).select(wallMs);
  return claimed.length + promoted.length + stray.length > 0;
}

/** Whether the first job that this worker could take is a suspect. */
export function isSuspectNext(state: KvState, claim: Claimant, wallMs: number): boolean {
  const claimant = { queue: claim.queue, worker: claim.worker, takesSuspect: true };
  const [next] = new Selector(state, claimant, 1, true).select(wallMs).claimed;
  return next?.isSuspect === true && newestOf(state, pausedKey(claim.queue)) === null;
}

/** Returns how many jobs a claim may take, and how many claims were read to find that out. */
function countSlots(
  state: KvState,
  { after, max, queue, ttlMs, worker }: ClaimJobs,
): { readonly slots: number; readonly held: number } {
  const { versions } = state;
  const mayClaim =
    max > 0 &&
    newestOf(state, pausedKey(queue)) === null &&
    (ttlMs > 0 || newestOf(state, queueKey(queue, "workers", worker)) !== null);
  if (!mayClaim) return { slots: 0, held: 0 };
  const heldMax = Math.min(max, JOBS_HELD_MAX);
  const held = findClaimKeys(state, queue, worker, heldMax);
  const hasUnknown = held.some((id) => versions.revisionOf(versions.newest(id)) > after);
  const slots = hasUnknown ? 0 : Math.min(JOBS_CLAIMED_MAX, heldMax - held.length);
  return { slots, held: held.length };
}

class Selector {
  readonly #claimed: JobState[] = [];
  readonly #stray: JobState[] = [];
  readonly #promoted = new Set<JobState>();
  #skips = 0;
  #bytes = 0;
  #takesSuspect: boolean;
  #isDone = false;

  constructor(
    private readonly state: KvState,
    private readonly claim: Claimant,
    private readonly slots: number,
    private readonly stopsAtFirstChange = false,
  ) {
    this.#takesSuspect = claim.takesSuspect;
  }

  select(wallMs: number): Selection {
    const { queue } = this.claim;
    const ready = this.#open("ready", queueKey(queue, "ready", "1"));
    const due = this.#open("delayed", dueEnd(queue, wallMs));
    // All delayed positions precede the ready ones of priority 1 and above.
    while (!this.#isDone && due.head !== null && this.#promoted.size < JOBS_PROMOTED_MAX) {
      if (ready.head !== null && ready.head.part < due.head.part) this.#consider(ready.take());
      else if (isTagged(due.head.part)) this.#promote(due.take());
      else this.#consider(due.take());
    }
    // The due jobs that are left may have any priority, so only priority 0 can pass them.
    const promoted = due.head === null ? sortByReadyPosition(this.#promoted) : [];
    const priorityMax = due.isExhausted ? Number.POSITIVE_INFINITY : 0;
    while (!this.#isDone) {
      const last = promoted.at(-1);
      const isReadyFirst =
        ready.head !== null && (!last || ready.head.part < readyPosition(last.part));
      const job = isReadyFirst ? ready.take() : promoted.pop();
      if (job === undefined || job.priority > priorityMax) break;
      this.#consider(job);
    }
    const work = this.#claimed.length + this.#promoted.size + this.#skips;
    return { claimed: this.#claimed, promoted: [...this.#promoted], stray: this.#stray, work };
  }

  #open(folder: WaitingFolder, end: Key): Cursor {
    const { claim, slots, state } = this;
    return new Cursor(state, { queue: claim.queue, folder, end, pageSize: slots + 1 }, () =>
      this.#skip(),
    );
  }

  /** Returns whether the selection may continue. */
  #skip(): boolean {
    this.#isDone ||= ++this.#skips >= JOBS_SKIPPED_MAX;
    return !this.#isDone;
  }

  /** A revision has one version of each key, so a job that this entry has moved must wait. */
  #isWritten({ revision }: JobState): boolean {
    return revision > this.state.currentRevision;
  }

  #promote(job: JobState): void {
    if (this.#isWritten(job)) this.#isDone = true;
    else this.#promoted.add(job);
    this.#isDone ||= this.stopsAtFirstChange;
  }

  #consider(job: JobState): void {
    const { claim, state } = this;
    this.#isDone ||= this.#isWritten(job);
    if (this.#isDone) return;
    const valueBytes = newestOf(state, queueKey(claim.queue, "jobs", job.id))?.byteLength;
    if (valueBytes === undefined) {
      this.#promoted.delete(job);
      this.#stray.push(job);
      this.#isDone = !this.#skip() || this.stopsAtFirstChange;
    } else if ((job.isSuspect && !this.#takesSuspect) || this.#isHeld(job.id)) {
      this.#skip();
    } else {
      this.#bytes += valueBytes;
      this.#isDone = this.#claimed.length > 0 && this.#bytes > JOB_BYTES_CLAIMED_MAX;
      if (this.#isDone) return;
      if (job.isSuspect) this.#takesSuspect = false;
      this.#promoted.delete(job);
      this.#isDone = this.#claimed.push(job) === this.slots;
    }
  }

  /** Only a write by hand gives a job two states. The second must not replace the claim. */
  #isHeld(id: Key): boolean {
    const { claim, state } = this;
    if (this.#claimed.some((job) => job.id === id)) return true;
    const keyId = state.versions.idOf(claimKey(claim.queue, claim.worker, id));
    if (keyId === NO_KEY) return false;
    const item = state.versions.open(state.versions.newest(keyId));
    return !item.isTombstone || item.modRevision > state.currentRevision;
  }
}

/** The first job comes last. */
const sortByReadyPosition = (jobs: Iterable<JobState>): JobState[] =>
  [...jobs].sort((one, other) => one.priority - other.priority).reverse();

interface CursorRange {
  readonly queue: Key;
  readonly folder: WaitingFolder;
  readonly end: Key;
  readonly pageSize: number;
}

/** Reads the jobs of a waiting folder in their order, and passes over keys of another form. */
class Cursor {
  /** Whether no key is left. `head` is also null if the cursor has stopped at other keys. */
  isExhausted = false;
  #head: JobState | null | undefined;
  #lastKey: Key | null = null;
  #page: readonly KeyId[] = [];
  #at = 0;

  constructor(
    private readonly state: KvState,
    private readonly range: CursorRange,
    /** Called for each key of another form. Returns false to stop. */
    private readonly onSkip: () => boolean,
  ) {}

  get head(): JobState | null {
    if (this.#head === undefined) this.#head = this.#next();
    return this.#head;
  }

  take(): JobState {
    const { head } = this;
    assert(head !== null, "a job is taken only from a cursor that has one");
    this.#head = undefined;
    return head;
  }

  #next(): JobState | null {
    const { folder, queue } = this.range;
    const { versions } = this.state;
    for (let id = this.#nextKey(); id !== undefined; id = this.#nextKey()) {
      const item = versions.open(versions.newest(id));
      this.#lastKey = item.key();
      const job = parseState(queue, folder, item, this.#lastKey);
      if (job !== null || !this.onSkip()) return job;
    }
    this.isExhausted = true;
    return null;
  }

  #nextKey(): KeyId | undefined {
    const { end, folder, pageSize, queue } = this.range;
    const isLastPage = this.#lastKey !== null && this.#page.length < pageSize;
    if (this.#at === this.#page.length && !isLastPage) {
      const start = this.#lastKey === null ? waitingPrefix(queue, folder) : `${this.#lastKey}\0`;
      this.#page = this.state.versions.findLive(start, end, pageSize);
      this.#at = 0;
    }
    return this.#page[this.#at++];
  }
}
