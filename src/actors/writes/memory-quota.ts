/**
 * Keeps the state within the memory quota (`docs/sizing.md`). Every node holds all the data, so the
 * smallest quota of a voter applies. The leader enforces it before it appends a write. Applying an
 * entry never depends on it, so a state above the quota still loads and replicates.
 */
import type { StoredCommand } from "../../codec/commands";
import { bytesBetween } from "../../machines/raft/log-shape";
import type { Owner } from "../../model/account";
import type { QuotaStatus } from "../../model/cluster-status";
import { outOfSpace, RequestError } from "../../model/errors";
import { TXN_BYTES_MAX } from "../../model/limits";
import type { Hello } from "../../model/messages";
import { getSpaceRules } from "../../model/request-kinds";
import { fitsShare } from "../../model/shares";
import { indexPlus, type LogIndex, type NodeId, type Term } from "../../model/types";
import type { DrainStep } from "../../store/kv/draining";
import { LEASE_BYTES, measureHolding, RESULT_BYTES, SESSION_BYTES } from "../../store/kv/holdings";
import type { KvReader } from "../../store/kv/kv-reader";
import { estimateResultBytes, KEY_BYTES, type MemoryUsage } from "../../store/kv/memory-usage";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftHost } from "../raft/raft-host";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import { formatBytes, quotaMessage } from "../runtime/phrases";

export const defaultQuotaLimits = {
  /** This node's quota. The program derives it from the memory limit. */
  quotaBytes: Number.POSITIVE_INFINITY,
  /** How often a node checks whether to log a change in its use of the quota. */
  quotaCheckMs: 1000,
  /**
   * How much one account's cached results may occupy, as a multiple of the quota, before even its
   * deletes of existing keys need a session. The program derives it from the memory limit.
   */
  deleteResultsShareMax: Number.POSITIVE_INFINITY,
};
export type QuotaLimits = Readonly<typeof defaultQuotaLimits>;

/** From this share of the quota or of a cap on, the rest is kept for accounts that hold little. */
export const SHARED_FROM = 0.8;

/** Thresholds, as shares of the quota. */
const SHARES = {
  /** From here on, cached results are kept only for their minimum age. */
  evictResults: 0.75,
  warn: SHARED_FROM,
  /** The history is compacted to keep the total below this, so that writes rarely wait for it. */
  compact: 0.9,
  /** Data may grow up to here. The rest lets overwrites and watches continue. */
  data: 0.95,
  /** Beyond `data`, the steps of draining a backlog may add this much to the keys and leases. */
  join: 0.02,
  rename: 0.03,
  shrink: 0.04,
  /** The history is never compacted below this. */
  historyMin: 0.025,
  /** Deletes of nothing may add results up to here, and beyond it while those are a small part. */
  deletes: 1.25,
  resultsOfDeletes: 0.25,
  /** Sessions may always occupy this much, because they make deleting many keys cheap. */
  sessionsMin: 0.025,
  /** An account whose leases, sessions and results stay below this is always within its share. */
  heldMin: 0.01,
} as const;

/** Returns how much one write may add, or null while the quota has ample free space. */
export function remainingQuotaBytes(status: QuotaStatus | null): number | null {
  if (status === null) return null;
  const freeBytes = Math.max(0, Math.floor(SHARES.data * status.quotaBytes - status.dataBytes));
  return status.state !== "ok" || freeBytes < TXN_BYTES_MAX ? freeBytes : null;
}

/** `wait`: the write may fit once earlier writes are applied or the history is compacted. */
export type QuotaDecision = "accept" | "wait" | RequestError;

/**
 * Checks the writes of one batch in order. Each accepted write must be offered to the log.
 * `account` is null unless the sender must leave a share to other accounts. A command that will
 * not be executed always fits.
 */
export type QuotaCheck = (
  command: StoredCommand,
  account: Owner,
  isExecuted?: boolean,
) => QuotaDecision;

/** The most that some writes can add to the data, and to the data and history together. */
interface Growth {
  dataBytes: number;
  totalBytes: number;
}

/** A batch that is appended but not yet applied. */
interface Reservation extends Growth {
  lastIndex: LogIndex;
}

/** The state of the quota while one batch is assembled. */
interface Batch {
  readonly quotaBytes: number;
  readonly usage: MemoryUsage;
  /** Includes the writes accepted into this batch. */
  readonly inFlight: Growth;
  /** Once a write waits, later ones that need memory wait too, so a large one gets its turn. */
  isBlocked: boolean;
}

export interface MemoryQuotaOptions {
  readonly clock: Clock;
  readonly limits: QuotaLimits;
  readonly logger: Logger;
  readonly projection: KvReader;
  readonly host: Pick<RaftHost, "configuration" | "context">;
}

const acceptAll: QuotaCheck = () => "accept";

export class MemoryQuota implements Module {
  readonly #options: MemoryQuotaOptions;
  readonly #interval: Interval;
  /** Quotas from handshakes. They are kept while a peer is down, because it must fit on return. */
  readonly #peerQuotas = new Map<NodeId, number>();
  #reservations: Reservation[] = [];
  #reservationTerm: Term | null = null;
  /** Commands that had to wait. They are not checked again while an earlier one still waits. */
  readonly #delayed = new WeakSet<StoredCommand>();
  /** Where the reserve for draining begins, and the quota to which that applies. */
  #reserve: { readonly quotaBytes: number; readonly startBytes: number } | null = null;
  #loggedState: QuotaStatus["state"] = "ok";

  constructor(options: MemoryQuotaOptions) {
    this.#options = options;
    this.#interval = every(options.clock, options.limits.quotaCheckMs, () => this.#logChange());
  }

  start(): void {
    this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
  }

  onPeerHello({ nodeId, quotaBytes }: Pick<Hello, "nodeId" | "quotaBytes">): void {
    this.#peerQuotas.set(nodeId, quotaBytes ?? Number.POSITIVE_INFINITY);
  }

  /** Returns null if no voter has a quota. */
  status(): QuotaStatus | null {
    const { nodeId, quotaBytes } = this.#smallest();
    if (nodeId === null) return null;
    const { dataBytes, historyBytes } = this.#options.projection.memoryUsage;
    // The quota counts as full as soon as a large write would be rejected.
    const margin = Math.min(TXN_BYTES_MAX, (1 - SHARES.data) * quotaBytes);
    const isFull = dataBytes + margin > SHARES.data * quotaBytes;
    const state = isFull ? "full" : dataBytes >= SHARES.warn * quotaBytes ? "warning" : "ok";
    return { state, quotaBytes, nodeId, dataBytes, historyBytes };
  }

  /** The size to which the quota limits the history. */
  get historyBytesMax(): number {
    const { quotaBytes } = this.#smallest();
    const { dataBytes } = this.#options.projection.memoryUsage;
    return Math.max(SHARES.historyMin * quotaBytes, SHARES.compact * quotaBytes - dataBytes);
  }

  /** Whether cached results should be evicted as soon as they reach their minimum age. */
  get shouldEvictResults(): boolean {
    const { dataBytes } = this.#options.projection.memoryUsage;
    return dataBytes >= SHARES.evictResults * this.#smallest().quotaBytes;
  }

  /** Called on the leader before it assembles a batch. */
  beginBatch(): QuotaCheck {
    const { host, projection } = this.#options;
    const { nodeId, quotaBytes } = this.#smallest();
    if (nodeId === null) return acceptAll;
    const inFlight = this.#sumReservations();
    const batch = { quotaBytes, usage: projection.memoryUsage, inFlight, isBlocked: false };
    const reservation = { lastIndex: host.context.log.lastIndex, dataBytes: 0, totalBytes: 0 };
    return (command, account, isExecuted = true) => {
      if (isExecuted && batch.isBlocked && this.#delayed.has(command)) return "wait";
      // The reservation covers an eviction of the conflicting key in the meantime.
      const decision = isExecuted
        ? this.#decide(batch, command, account)
        : this.#growthMax(command);
      if (decision === "wait") {
        batch.isBlocked = true;
        this.#delayed.add(command);
      }
      if (typeof decision === "string" || decision instanceof RequestError) return decision;
      if (this.#reservations.at(-1) !== reservation) this.#reservations.push(reservation);
      reservation.lastIndex = indexPlus(reservation.lastIndex, 1);
      add(reservation, decision);
      add(inFlight, decision);
      return "accept";
    };
  }

  /** Returns the memory to reserve if the command is accepted. */
  #decide(batch: Batch, command: StoredCommand, account: Owner): Growth | "wait" | RequestError {
    const { projection } = this.#options;
    const { inFlight, quotaBytes, usage } = batch;
    const writtenBytes = projection.estimateGrowth(command, "total");
    const totalBytes = writtenBytes + holdingBytesMax(command);
    const expectedBytes = usage.dataBytes + usage.historyBytes + inFlight.totalBytes + totalBytes;
    const isShared =
      account !== null &&
      usage.dataBytes + inFlight.dataBytes + totalBytes > SHARED_FROM * quotaBytes;
    const isFarBelow = !batch.isBlocked && !isShared && expectedBytes <= SHARES.data * quotaBytes;
    if (isFarBelow || totalBytes === 0) return { dataBytes: totalBytes, totalBytes };

    const addedBytes = projection.estimateGrowth(command, "data");
    const heldBytes = projection.estimateHoldingGrowth(command);
    const growth = { dataBytes: addedBytes + heldBytes, totalBytes };
    let kind = this.#classify(command, addedBytes, quotaBytes);
    const addsHistory = kind === "add" || kind === "overwrite";
    if (growth.dataBytes > 0) {
      if (addsHistory && growth.dataBytes > this.#freeFor(kind, batch, account)) {
        kind = projection.findDrainStep(command) ?? kind;
      }
      const freeBytes = this.#freeFor(kind, batch, account);
      if (growth.dataBytes > freeBytes) return rejection(kind, batch);
      const fits = (pendingBytes: number) =>
        !isShared ||
        heldBytes === 0 ||
        this.#fitsShare(kind, batch, account, heldBytes, pendingBytes);
      if (!fits(0)) return shareRejection(batch);
      if (inFlight.dataBytes + growth.dataBytes > freeBytes) return "wait";
      if (!fits(inFlight.dataBytes)) return "wait";
    }
    if (!addsHistory) return growth;
    if (batch.isBlocked) return "wait";
    const ceiling = Math.max(quotaBytes, usage.dataBytes + (1 - SHARES.data) * quotaBytes);
    // If waiting would free nothing, a single write may exceed the ceiling.
    const canShrink = inFlight.totalBytes > 0 || this.#canShrinkHistory;
    return expectedBytes > ceiling && canShrink ? "wait" : growth;
  }

  #growthMax(command: StoredCommand): Growth {
    const bytes =
      this.#options.projection.estimateGrowth(command, "total") + holdingBytesMax(command);
    return { dataBytes: bytes, totalBytes: bytes };
  }

  #classify(command: StoredCommand, addedBytes: number, quotaBytes: number): WriteKind {
    const { projection } = this.#options;
    const { quota } = getSpaceRules(command);
    if (quota === "data") return addedBytes > 0 || command.op === "grant" ? "add" : "overwrite";
    if (quota === "delete") return projection.mayFreeData(command) ? "delete" : "emptyDelete";
    if (quota === "exempt") return "exempt";
    const sessionBytes = (projection.holdings.total.sessions + 1) * SESSION_BYTES;
    return sessionBytes <= SHARES.sessionsMin * quotaBytes ? "firstSessions" : "add";
  }

  /** Returns how much a write may add. Overwrites and deletes add only their cached result. */
  #freeFor(kind: WriteKind, batch: Batch, account: Owner): number {
    const { holdings } = this.#options.projection;
    const { quotaBytes, usage } = batch;
    const upTo = (share: number, usedBytes = usage.dataBytes) => share * quotaBytes - usedBytes;
    switch (kind) {
      case "add":
        return upTo(SHARES.data);
      case "overwrite":
        return upTo(1);
      case "join":
      case "rename":
      case "shrink": {
        const keyBytes = usage.dataBytes - usage.resultBytes;
        const reserveBytes = upTo(
          SHARES[kind],
          keyBytes - this.#locateReserve(quotaBytes, keyBytes),
        );
        return Math.min(reserveBytes, this.#freeFor("emptyDelete", batch, account));
      }
      case "firstSessions":
        return upTo(SHARES.sessionsMin, holdings.total.sessions * SESSION_BYTES);
      case "emptyDelete":
        return Math.max(upTo(SHARES.deletes), upTo(SHARES.resultsOfDeletes, usage.resultBytes));
      case "delete": {
        // The number of keys bounds these results, but tiny keys are smaller than their results.
        const { resultBytes } = account === null ? holdings.total : holdings.of(account);
        const countedBytes = Math.min(resultBytes, usage.resultBytes);
        return upTo(this.#options.limits.deleteResultsShareMax, countedBytes);
      }
      case "exempt":
        return Number.POSITIVE_INFINITY;
    }
  }

  /**
   * Returns the size of the keys and leases at which the reserve for draining begins. If this node
   * first finds them beyond the reserve, the quota was lowered, and the reserve begins at their
   * size. From then on it only moves down, so no sequence of writes can enlarge it.
   */
  #locateReserve(quotaBytes: number, keyBytes: number): number {
    const { host, projection } = this.#options;
    const usualBytes = SHARES.data * quotaBytes;
    const isBeyond = keyBytes > usualBytes + SHARES.rename * quotaBytes;
    const firstBytes = isBeyond ? keyBytes : usualBytes;
    const lastBytes = this.#reserve?.quotaBytes === quotaBytes ? this.#reserve.startBytes : null;
    const startBytes = Math.min(lastBytes ?? firstBytes, Math.max(usualBytes, keyBytes));
    // A leader that is still applying earlier entries does not know the size yet.
    const isCurrent = projection.appliedTerm === host.context.currentTerm;
    if (isCurrent) this.#reserve = { quotaBytes, startBytes };
    return startBytes;
  }

  /**
   * Whether an account may add `wanted` to its leases, sessions and results. They cannot be taken
   * back early, so an account that holds much must leave space. It may own all of `pendingBytes`.
   */
  #fitsShare(
    kind: WriteKind,
    { quotaBytes, usage }: Batch,
    account: Owner,
    wanted: number,
    pendingBytes: number,
  ): boolean {
    if (kind === "delete" || kind === "exempt" || kind === "firstSessions") return true;
    const holding = this.#options.projection.holdings.of(account);
    // The results of an account's producers must not stop its consumers.
    if (kind === "rename" || kind === "shrink") return true;
    if (kind === "join") return holding.leases * LEASE_BYTES <= SHARES.heldMin * quotaBytes;
    const held = measureHolding(holding) + pendingBytes;
    // Other limits apply to an account that holds little, and to deletes once no data is accepted.
    if (held + wanted <= SHARES.heldMin * quotaBytes) return true;
    if (kind === "emptyDelete" && usage.dataBytes >= SHARES.data * quotaBytes) return true;
    const capacity = SHARED_FROM * quotaBytes;
    const reserve = (kind === "add" ? SHARES.data : 1) * quotaBytes - capacity;
    return fitsShare({ capacity, reserve, used: usage.dataBytes + pendingBytes, held, wanted });
  }

  get #canShrinkHistory(): boolean {
    const { compactedRevision, hasHistoryToFree, historyBytes, revision } =
      this.#options.projection;
    if (historyBytes <= this.historyBytesMax) return false;
    return hasHistoryToFree || compactedRevision < revision;
  }

  /** Returns what the entries that are not yet applied can add, including earlier leaders'. */
  #sumReservations(): Growth {
    const { currentTerm, log } = this.#options.host.context;
    const { appliedIndex } = this.#options.projection;
    if (this.#reservationTerm !== currentTerm) {
      this.#reservationTerm = currentTerm;
      const { lastIndex } = log;
      const entries = lastIndex - appliedIndex;
      const logBytes = entries > 0 ? bytesBetween(log, indexPlus(appliedIndex, 1), lastIndex) : 0;
      const bytes = logBytes + entries * (KEY_BYTES + RESULT_BYTES);
      this.#reservations = [{ lastIndex, dataBytes: bytes, totalBytes: bytes }];
    }
    // A batch that the machine declined leaves a reservation beyond the end of the log.
    this.#reservations = this.#reservations.filter(
      ({ lastIndex }) => lastIndex > appliedIndex && lastIndex <= log.lastIndex,
    );
    const sum = { dataBytes: 0, totalBytes: 0 };
    for (const reservation of this.#reservations) add(sum, reservation);
    return sum;
  }

  /** Returns the smallest known quota of a voter. `nodeId` is null if none has one. */
  #smallest(): { readonly nodeId: NodeId | null; readonly quotaBytes: number } {
    const { host, limits } = this.#options;
    let nodeId: NodeId | null = null;
    let quotaBytes = Number.POSITIVE_INFINITY;
    for (const { id } of host.configuration.voters) {
      const bytes = id === host.context.id ? limits.quotaBytes : this.#peerQuotas.get(id);
      if (bytes === undefined || bytes >= quotaBytes) continue;
      nodeId = id;
      quotaBytes = bytes;
    }
    return { nodeId, quotaBytes };
  }

  #logChange(): void {
    const status = this.status();
    if (status === null || status.state === this.#loggedState) return;
    this.#loggedState = status.state;
    this.#options.logger(status.state === "ok" ? "info" : "warn", quotaMessage(status));
  }
}

/**
 * `delete` frees data, and `emptyDelete` finds nothing to free. `firstSessions` opens one of the
 * sessions that always fit. A write counts as a `DrainStep` only if it would otherwise be rejected.
 */
type WriteKind =
  | "add"
  | "overwrite"
  | "firstSessions"
  | "delete"
  | "emptyDelete"
  | "exempt"
  | DrainStep;

/** An upper bound of `estimateHoldingGrowth` that needs no lookup. */
function holdingBytesMax(command: StoredCommand): number {
  if (command.op === "openSession") return SESSION_BYTES;
  return estimateResultBytes(command) + (command.op === "grant" ? LEASE_BYTES : 0);
}

function rejection(kind: WriteKind, { quotaBytes }: Batch): RequestError {
  const nextStep =
    kind === "delete" || kind === "emptyDelete"
      ? "idempotency keys fill it, so send this request without one or wait until they expire"
      : "delete keys, or raise the memory limit or --quota-bytes of every node";
  return outOfSpace(`the memory quota of ${formatBytes(quotaBytes)} is exhausted: ${nextStep}`);
}

const shareRejection = ({ quotaBytes }: Batch): RequestError =>
  outOfSpace(
    "the leases, sessions and idempotency keys of this account exceed its share of the memory " +
      `quota of ${formatBytes(quotaBytes)}: revoke leases, or wait until the others expire`,
  );

function add(sum: Growth, growth: Growth): void {
  sum.dataBytes += growth.dataBytes;
  sum.totalBytes += growth.totalBytes;
}
