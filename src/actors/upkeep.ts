/**
 * Commands that a leader proposes by itself: the end of a restore, the next level of commands, once
 * every member can apply them, the compaction of history, once there is more than is to be kept,
 * and the end of leases.
 */

import { encodeCommand } from "../codec/commands";
import { finalId } from "../model/cluster-id";
import type { Command } from "../model/command";
import type { Configuration, NodeId, Revision, StartId, Term } from "../model/types";
import { membersOf } from "../model/types";
import { restoredRevision } from "../store/directory/restore";
import type { KvProjection } from "../store/kv/kv-projection";
import { HISTORY_LEVEL, RESTORE_LEVEL } from "../store/kv/kv-state";
import type { Identity } from "../store/ports";
import { LeaseExpiry, type LeaseExpiryOptions } from "./leases/lease-expiry";
import type { NodeLimits } from "./limits";
import type { Logger } from "./logger";

/** The commands that this version can apply. A greeting says it to the other members. */
export const LEVEL_MAX = RESTORE_LEVEL;
/** The level that a leader raises the cluster to. Only restored clusters need a higher one. */
export const LEVEL_TARGET = HISTORY_LEVEL;

/** How much of the past is kept; whichever is reached first. */
export interface HistorySettings {
  readonly historyBytes: number;
  /** 0 keeps everything until a client compacts it, or `historyBytes` are reached. */
  readonly historyAgeMs: number;
}

export const defaultHistory: HistorySettings = {
  historyBytes: 256 * 1024 * 1024,
  historyAgeMs: 3_600_000,
};

export interface UpkeepOptions extends LeaseExpiryOptions {
  readonly id: NodeId;
  readonly logger: Logger;
  readonly limits: NodeLimits;
  readonly history: HistorySettings;
  readonly projection: KvProjection;
  /** With the disk's id, the randomness in the id of a restored cluster. */
  readonly startId: StartId;
  readonly identity: Pick<Identity, "diskId">;
  configuration(): Configuration;
  currentTerm(): Term;
  /** Whether this node has applied every entry of its log. */
  hasAppliedLog(): boolean;
  /** Appends a command to the leader's log at once, ahead of the writes that wait. */
  append(command: Uint8Array): void;
}

/** How often the present revision is remembered with its time. Units: ms. */
const MARK_MS = 60_000;
/** A compaction leaves this part of the bytes that may be kept. */
const KEPT_PART = 0.9;
const COMMAND_TIMEOUT_MS = 5000;

export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #expiry: LeaseExpiry;
  /** By member whose link is open: what it can apply, 0 for versions that do not say. */
  readonly #levels = new Map<NodeId, number>();
  /** The revision that was reached at some times, oldest first. */
  #marks: { readonly revision: Revision; readonly atMs: number }[] = [];
  #isProposing = false;
  /** The term in which this node last appended a prerequisite. */
  #preparedTerm: Term | null = null;
  /** As it was last seen. */
  #level: number;
  #timer: unknown = null;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#level = options.projection.level;
    this.#expiry = new LeaseExpiry(options);
  }

  start(): void {
    this.#expiry.start();
    this.#lookLater();
  }

  #lookLater(): void {
    const { clock, limits, projection } = this.#options;
    const delayMs = projection.isCollecting ? limits.collectMs : limits.upkeepMs;
    this.#timer = clock.setTimeout(() => {
      this.#mark();
      this.#noteLevel();
      if (this.#options.isServing() && !this.#isProposing) this.#proposeNext();
      this.#lookLater();
    }, delayMs);
  }

  stop(): void {
    this.#expiry.stop();
    this.#options.clock.clearTimeout(this.#timer);
    this.#timer = null;
  }

  onMet(peer: NodeId, levelMax: number): void {
    this.#levels.set(peer, levelMax);
  }
  onLost(peer: NodeId): void {
    this.#levels.delete(peer);
  }

  /** Whether a member whose link is open can apply the commands of `level`. */
  canApply(member: NodeId, level: number): boolean {
    return (this.#levels.get(member) ?? 0) >= level;
  }

  /**
   * Members that cannot apply the next level's commands, or may not. An empty cluster does not wait
   * for members that were never heard: those that come later are told to upgrade.
   */
  heldBackBy(): readonly NodeId[] {
    const { configuration, id, projection } = this.#options;
    if (projection.level >= LEVEL_TARGET) return [];
    const isEmpty = projection.revision === 0 && projection.answerCount === 0;
    return membersOf(configuration())
      .map((member) => member.id)
      .filter((member) => member !== id && (!isEmpty || this.#levels.has(member)))
      .filter((member) => !this.canApply(member, LEVEL_TARGET));
  }

  /**
   * Called on a serving leader: appends the command that must precede the next write, if any, and
   * returns whether writes may follow. They wait while part of the log is not applied, because that
   * part may hold the command already, or show that the cluster is not empty. A write that follows
   * the command in the same term cannot commit without it.
   */
  prepareForWrites(): boolean {
    const { append, currentTerm, hasAppliedLog } = this.#options;
    const command = this.#prerequisite();
    if (command === null || this.#preparedTerm === currentTerm()) return true;
    if (!hasAppliedLog()) return false;
    this.#preparedTerm = currentTerm();
    append(encodeCommand(command));
    return true;
  }

  /** Finishes a restore without waiting for a write or the timer, because reads wait for it too. */
  finishRestoreSoon(): void {
    const { clock, isServing } = this.#options;
    clock.defer(() => this.#timer !== null && isServing() && this.prepareForWrites());
  }

  #prerequisite(): Command | null {
    const { clock, identity, limits, projection, startId } = this.#options;
    if (projection.isRestoring && projection.clusterId !== null) {
      const clusterId = finalId(projection.clusterId, startId.toString(16) + identity.diskId);
      const revision = restoredRevision(projection, clock.wallMs());
      return { op: "finishRestore", idempotencyKey: null, clusterId, revision };
    }
    if (projection.level >= LEVEL_TARGET || !limits.raisesLevel) return null;
    if (this.heldBackBy().length > 0) return null;
    return { op: "raiseLevel", idempotencyKey: null, level: LEVEL_TARGET };
  }

  #proposeNext(): void {
    const { projection } = this.#options;
    if (!this.prepareForWrites() || projection.level < HISTORY_LEVEL) return;
    const revision = this.#revisionToKeep();
    // The same command again frees what is compacted already, as long as nothing else is written.
    if (revision > projection.compactedRevision || projection.isCollecting) {
      this.#propose({ op: "compact", idempotencyKey: null, revision });
    }
  }

  /** The oldest revision that is to stay readable. */
  #revisionToKeep(): Revision {
    const { clock, history, limits, projection } = this.#options;
    let oldest = projection.compactedRevision;
    if (projection.historyBytes > history.historyBytes) {
      const excess = projection.historyBytes - history.historyBytes * KEPT_PART;
      oldest = projection.revisionThatFrees(excess, limits.eventsCompactedMax);
    }
    if (history.historyAgeMs === 0) return oldest;
    const atMs = clock.nowMs() - history.historyAgeMs;
    const old = this.#marks.findLast((mark) => mark.atMs <= atMs);
    return old !== undefined && old.revision > oldest ? old.revision : oldest;
  }

  /** Tells the operator from when on there is no way back; a new cluster never had one. */
  #noteLevel(): void {
    const { logger, projection } = this.#options;
    const { compactedRevision, level } = projection;
    const isRaised = level > this.#level;
    this.#level = level;
    if (!isRaised || compactedRevision === 0) return;
    const noReturn = "versions without them can no longer open the data of this node";
    logger("info", `commands of level ${level} are in use; ${noReturn}`);
  }

  #mark(): void {
    const { clock, history, projection } = this.#options;
    const atMs = clock.nowMs();
    const last = this.#marks.at(-1);
    if (last !== undefined && atMs < last.atMs + MARK_MS) return;
    const isRecent = (mark: { atMs: number }) => mark.atMs > atMs - history.historyAgeMs - MARK_MS;
    this.#marks = [...this.#marks.filter(isRecent), { revision: projection.revision, atMs }];
  }

  #propose(command: Command): void {
    this.#isProposing = true;
    this.#options.proposals.proposeAsLeader(command, COMMAND_TIMEOUT_MS, () => {
      this.#isProposing = false;
    });
  }
}
