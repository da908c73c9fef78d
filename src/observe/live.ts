/** Produces the frames of the live view: the node's current state, request rates and latencies. */

import type { PeerReachability } from "../actors/members/peer-reachability";
import type { Clock } from "../actors/runtime/clock";
import type { Diagnostics } from "../actors/status/diagnostics";
import { entriesInFlight, type Progress } from "../machines/raft/progress";
import { transferFacts } from "./describers/replicator";
import type { JsonFields } from "./machine-tracker";
import type { MessageCounts } from "./message-counts";
import type { Recorder } from "./recorder";
import { percentiles, type RequestCounter, type RequestCounters } from "./requests";
import type { RecentTransitions } from "./transitions";
import type { WatcherCursor } from "./watchers";

/** Interval between frames. */
export const FRAME_MS = 500;
/** A watcher's stream is closed after it misses this many consecutive frames (30 s). */
export const FRAMES_MISSED_MAX = 60;
/** Rates are not computed over shorter intervals, because they would be too noisy. */
const INTERVAL_MS_MIN = 200;

export interface LiveOptions {
  readonly clock: Clock;
  readonly counts: MessageCounts;
  readonly recorder: Recorder;
  readonly recent: RecentTransitions;
  readonly requests: RequestCounters;
  diagnostics(): Diagnostics;
  /** Returns a summary of the most severe problem, or null if the node is healthy. */
  trouble(): string | null;
  /** Called when a new frame is available. */
  onFrame(): void;
}

interface Sample {
  readonly nowMs: number;
  readonly commitIndex: number;
  readonly syncs: number;
  readonly writes: ReturnType<RequestCounter["read"]>;
  readonly reads: ReturnType<RequestCounter["read"]>;
}

export class LiveSampler {
  readonly #options: LiveOptions;
  #last: Sample | null = null;
  #frame: JsonFields = {};
  #frameNumber = 0;
  #watchers = 0;
  #timer: unknown = null;

  constructor(options: LiveOptions) {
    this.#options = options;
  }

  /** Returns the current frame. Without watchers, rates cover the time since the last call. */
  now(): JsonFields {
    const ageMs = this.#options.clock.nowMs() - (this.#last?.nowMs ?? Number.NEGATIVE_INFINITY);
    return ageMs < INTERVAL_MS_MIN ? this.#frame : this.#sample();
  }

  /** Returns a cursor for a new watcher. A slow watcher skips frames. */
  follow(): WatcherCursor {
    this.#watchers += 1;
    if (this.#watchers === 1) this.#tick();
    // The watcher starts with the latest frame.
    let lastSent = this.#frameNumber - 1;
    const isLost = () => this.#frameNumber - lastSent > FRAMES_MISSED_MAX;
    return {
      get isLost() {
        return isLost();
      },
      take: () => {
        const says = `${FRAMES_MISSED_MAX} consecutive frames were not read in time`;
        if (isLost()) return [{ kind: "end", code: "too_slow", says }];
        if (lastSent === this.#frameNumber) return [];
        lastSent = this.#frameNumber;
        return [{ kind: "event", event: "live", data: JSON.stringify(this.#frame) }];
      },
      leave: () => {
        this.#watchers -= 1;
        if (this.#watchers === 0) this.#options.clock.clearTimeout(this.#timer);
      },
    };
  }

  #tick(): void {
    this.now();
    this.#options.onFrame();
    this.#timer = this.#options.clock.setTimeout(() => this.#tick(), FRAME_MS);
  }

  #sample(): JsonFields {
    const { diagnostics: getDiagnostics, requests } = this.#options;
    const diagnostics = getDiagnostics();
    const sample: Sample = {
      nowMs: diagnostics.nowMs,
      commitIndex: diagnostics.context.commitIndex,
      syncs: diagnostics.disk.syncs,
      writes: requests.writes.read(),
      reads: requests.reads.read(),
    };
    this.#frame = { ...this.#status(diagnostics), ...this.#rates(diagnostics, sample, this.#last) };
    this.#last = sample;
    this.#frameNumber += 1;
    return this.#frame;
  }

  #status(diagnostics: Diagnostics): JsonFields {
    const { recent, recorder, trouble } = this.#options;
    const { appliedIndex, context, disk, id, leaderId, peers, role, store } = diagnostics;
    return {
      node: id,
      monotonic_ms: Math.round(diagnostics.nowMs),
      wall_ms: diagnostics.wallMs,
      last_seq: recent.lastSeq,
      state: recorder.raftState.path,
      role,
      term: context.currentTerm,
      leader_id: leaderId,
      ready: diagnostics.notReadyReason === null,
      trouble: trouble(),
      log: {
        base_index: context.log.baseIndex,
        snapshot_index: context.snapshot?.lastIndex ?? null,
        applied_index: appliedIndex,
        commit_index: context.commitIndex,
        durable_index: disk.durableIndex,
        last_index: disk.lastIndex,
        bytes_written: disk.bytesWritten,
        syncs: disk.syncs,
      },
      store: { keys: store.keys, leases: store.leases, revision: store.revision },
      watches: diagnostics.watchCount,
      disk: { has_room: disk.hasFreeSpace, full: disk.isFull },
      peers: peers.map((peer) => this.#peer(peer, context.leadership?.progress.get(peer.id))),
    };
  }

  #rates({ readsInFlight, writes }: Diagnostics, now: Sample, before: Sample | null): JsonFields {
    const intervalMs = before && now.nowMs - before.nowMs;
    const perSecond = (count: (sample: Sample) => number): number | null =>
      before === null || !intervalMs || intervalMs < 0
        ? null
        : Number(((1_000 * (count(now) - count(before))) / intervalMs).toFixed(1));
    const tally = (name: "reads" | "writes", inFlight: number) => ({
      under_way: inFlight,
      total: now[name].total,
      failed: this.#options.requests[name].failed,
      per_second: perSecond((sample) => sample[name].total),
      ...percentiles(before?.[name].latencies, now[name].latencies),
    });
    return {
      interval_ms: intervalMs && Math.round(intervalMs),
      entries_per_second: perSecond(({ commitIndex }) => commitIndex),
      syncs_per_second: perSecond(({ syncs }) => syncs),
      writes: tally("writes", writes.inFlight),
      reads: tally("reads", readsInFlight),
    };
  }

  #peer(
    { healthy, id, link, silenceMs, voter }: PeerReachability,
    progress: Progress | undefined,
  ): JsonFields {
    const { counts } = this.#options;
    return {
      id,
      voter,
      healthy,
      last_contact_ms: silenceMs && Math.round(silenceMs),
      link: link?.state ?? null,
      reason: link?.reason ?? null,
      replicator: progress?.state ?? null,
      match_index: progress?.matchIndex ?? null,
      next_index: progress?.nextIndex ?? null,
      in_flight: progress ? entriesInFlight(progress) : null,
      snapshot: progress?.transfer ? transferFacts(progress.transfer) : null,
      sent: counts.sentTo(id),
      received: counts.receivedFrom(id),
    };
  }
}
