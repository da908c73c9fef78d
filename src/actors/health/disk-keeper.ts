import { decodeCommand } from "../../codec/commands";
import { quorumHasRoom } from "../../machines/raft/context";
import { outOfSpace, type RequestError } from "../../model/errors";
import { commandRulesOf } from "../../model/request-kinds";
import type { LogStore } from "../../store/ports";
import type { Clock } from "../clock";
import type { Logger } from "../logger";
import { every, type Interval, type Module } from "../module";
import type { RaftHost } from "../raft-host";
import { DISK_FULL, DISK_ON_RESERVE, FEW_HAVE_ROOM } from "../status/phrases";
import type { SyncLimits } from "./sync-watch";
import { SyncWatch } from "./sync-watch";

export const defaultDiskLimits = {
  /** How often a node checks for free space and repeats the durable mark. */
  diskCheckMs: 1000,
  /** Entries that a completely full leader buffers before it rejects deletes too. */
  keptDeletesMax: 16_384,
};
export type DiskLimits = Readonly<typeof defaultDiskLimits>;

export interface DiskKeeperOptions {
  readonly clock: Clock;
  readonly limits: DiskLimits & SyncLimits;
  readonly log: LogStore;
  readonly logger: Logger;
  readonly host: Pick<RaftHost, "context" | "step">;
}

/** Total size of the commands that a completely full leader buffers in memory. */
export const KEPT_BYTES_MAX = 32 * 1024 * 1024;

/**
 * Looks after the disk now and then. Room (`docs/storage.md`, "Full disks"): a leader refuses sets
 * while a quorum lives on its reserve; deletes go on, and sets come back by themselves once there
 * is room. The chart is told when it is gone: a leader may then hand over. Memory: the durable mark
 * is repeated, so that a log cut short later is noticed.
 */
export class DiskKeeper implements Module {
  /** Whether it keeps up. */
  readonly syncs: SyncWatch;
  readonly #options: DiskKeeperOptions;
  readonly #interval: Interval;
  #hadRoom = true;
  /** Since there was room, the log has told that not even the reserve is left. */
  #hasToldFull = false;
  /** Size of the commands accepted since the disk became completely full. */
  #keptBytes = 0;

  constructor(options: DiskKeeperOptions) {
    this.#options = options;
    this.#interval = every(options.clock, options.limits.diskCheckMs, () => this.#check());
    this.syncs = new SyncWatch(options);
  }

  /** The chart must have started. */
  start(): void {
    this.look();
    this.#interval.start();
  }

  stop(): void {
    this.syncs.stop();
    this.#interval.stop();
  }

  /** An error for a write that there is no room for; null for all that may pass. */
  refuse(command: Uint8Array): RequestError | null {
    const { host, log } = this.#options;
    if (host.context.fullDisks.size === 0) return null;
    if (!log.isFull && quorumHasRoom(host.context)) return null;
    const decoded = decodeCommand(command);
    const isGrowing = !commandRulesOf(decoded).isAllowedOnFullDisk(decoded);
    if (!log.isFull) return isGrowing ? outOfSpace(`${FEW_HAVE_ROOM}; deletes still work`) : null;
    if (isGrowing || !this.#mayKeepDelete(command)) return outOfSpace(DISK_FULL);
    this.#keptBytes += command.length;
    return null;
  }

  /**
   * Whether a leader that is full to the last byte may keep one more delete in memory: the others
   * must be known to store and commit what this disk has no room for.
   */
  #mayKeepDelete(command: Uint8Array): boolean {
    const { host, limits, log } = this.#options;
    if (this.#keptBytes + command.length > KEPT_BYTES_MAX) return false;
    const waiting = log.lastIndex - log.durableIndex;
    return host.context.commitIndex > log.durableIndex && waiting < limits.keptDeletesMax;
  }

  /** Tells of the disk where that is news. */
  look(): void {
    const { log, logger } = this.#options;
    if (!log.isFull) this.#keptBytes = 0;
    if (log.hasRoom !== this.#hadRoom) this.#noteRoom(log.hasRoom);
    if (!log.isFull || this.#hasToldFull) return;
    this.#hasToldFull = true;
    logger("warn", `${DISK_FULL}: it stores nothing until there is space`);
  }

  #noteRoom(hasRoom: boolean): void {
    const { host, logger } = this.#options;
    this.#hadRoom = hasRoom;
    this.#hasToldFull = false;
    if (hasRoom) logger("info", "the disk of this node has free space again");
    else logger("warn", DISK_ON_RESERVE);
    host.step({ type: hasRoom ? "disk.freed" : "disk.filled", node: host.context.id });
  }

  #check(): void {
    const { log } = this.#options;
    log.repeatMark();
    if (!log.hasRoom) log.restoreReserve();
    this.look();
  }
}
