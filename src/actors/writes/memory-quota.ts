/**
 * Keeps the state within the memory quota (`docs/sizing.md`). Every node holds all the data, so the
 * smallest quota of a voter applies. The leader enforces it before it appends a write. Applying an
 * entry never depends on it, so a state above the quota still loads and replicates.
 */
import { decodeStored, type StoredCommand } from "../../codec/commands";
import { bytesBetween } from "../../machines/raft/log-shape";
import type { QuotaStatus } from "../../model/cluster-status";
import { outOfSpace, RequestError } from "../../model/errors";
import { TXN_BYTES_MAX } from "../../model/limits";
import type { Hello } from "../../model/messages";
import { indexPlus, type LogIndex, type NodeId, type Term } from "../../model/types";
import { RESULT_BYTES } from "../../store/kv/holdings";
import type { KvReader } from "../../store/kv/kv-reader";
import { KEY_BYTES, type MemoryUsage } from "../../store/kv/memory-usage";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftHost } from "../raft/raft-host";
import type { Reads } from "../requests/reads";
import type { QueueLimits } from "../requests/request-queue";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import { formatBytes, quotaMessage } from "../runtime/phrases";

export const defaultQuotaLimits = {
  /** This node's quota. The program derives it from the memory limit. */
  quotaBytes: Number.POSITIVE_INFINITY,
  /** How often a node checks whether to log a change in its use of the quota. */
  quotaCheckMs: 1000,
};
export type QuotaLimits = Readonly<typeof defaultQuotaLimits>;

/** Thresholds, as shares of the quota. */
const SHARES = {
  /** From here on, cached results are kept only for their minimum age. */
  evictResults: 0.75,
  warn: 0.8,
  /** The history is compacted to keep the total below this, so that writes rarely wait for it. */
  compact: 0.9,
  /** Data may grow up to here. The rest lets overwrites and watches continue. */
  data: 0.95,
  /** The history is never compacted below this. */
  historyMin: 0.025,
  /** Deletes may add cached results up to here, and beyond it while those are a small part. */
  deletes: 1.25,
  resultsOfDeletes: 0.25,
} as const;

/**
 * `wait`: the write may fit once earlier writes are applied or the history is compacted. `confirm`:
 * it does not fit, but it may be a retry, so check it again after `catchUp`.
 */
export type QuotaDecision = "accept" | "wait" | "confirm" | RequestError;

/** Checks the writes of one batch in order. Each accepted write must be offered to the log. */
export type QuotaCheck = (command: Uint8Array, isConfirmed: boolean) => QuotaDecision;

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
  readonly limits: QuotaLimits & Pick<QueueLimits, "retryDelayMs">;
  readonly logger: Logger;
  readonly projection: KvReader;
  readonly host: Pick<RaftHost, "configuration" | "context">;
  readonly reads: Pick<Reads, "submit">;
}

const acceptAll: QuotaCheck = () => "accept";

export class MemoryQuota implements Module {
  readonly #options: MemoryQuotaOptions;
  readonly #interval: Interval;
  /** Quotas from handshakes. They are kept while a peer is down, because it must fit on return. */
  readonly #peerQuotas = new Map<NodeId, number>();
  #reservations: Reservation[] = [];
  #reservationTerm: Term | null = null;
  /** Commands that had to wait. They are not decoded again while an earlier one still waits. */
  readonly #delayed = new WeakSet<Uint8Array>();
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
    return (bytes, isConfirmed) => {
      if (batch.isBlocked && this.#delayed.has(bytes)) return "wait";
      const decision = this.#decide(batch, decodeStored(bytes), isConfirmed);
      if (decision === "wait") {
        batch.isBlocked = true;
        this.#delayed.add(bytes);
      }
      if (typeof decision === "string" || decision instanceof RequestError) return decision;
      if (this.#reservations.at(-1) !== reservation) this.#reservations.push(reservation);
      reservation.lastIndex = indexPlus(reservation.lastIndex, 1);
      add(reservation, decision);
      add(inFlight, decision);
      return "accept";
    };
  }

  /**
   * Calls back once the state includes every earlier attempt of a write: those in this node's log,
   * and those that a later leader has committed without this node's knowledge.
   */
  catchUp(timeoutMs: number, done: (isCaughtUp: boolean) => void): void {
    const { clock, host, limits, projection, reads } = this.#options;
    const { currentTerm, log } = host.context;
    const { lastIndex } = log;
    const dueMs = clock.nowMs() + timeoutMs;
    const read = () =>
      reads.submit({ origin: "client", timeoutMs: Math.max(1, dueMs - clock.nowMs()), settle });
    const settle = (result: LogIndex | RequestError): void => {
      const isOver = host.context.currentTerm !== currentTerm || clock.nowMs() >= dueMs;
      if (result instanceof RequestError || isOver) done(false);
      else if (projection.appliedIndex >= lastIndex) done(true);
      // A read covers only committed entries, and slow disks delay a commit but not the read.
      else clock.setTimeout(read, limits.retryDelayMs);
    };
    read();
  }

  /** Returns the memory to reserve if the command is accepted. */
  #decide(
    batch: Batch,
    command: StoredCommand,
    isConfirmed: boolean,
  ): Growth | Exclude<QuotaDecision, "accept"> {
    const { projection } = this.#options;
    const { inFlight, quotaBytes, usage } = batch;
    const key = command.idempotencyKey;
    const resultBytes = key === null ? 0 : RESULT_BYTES;
    const writtenBytes = projection.estimateGrowth(command, "total");
    const totalBytes = writtenBytes + resultBytes;
    const expectedBytes = usage.dataBytes + usage.historyBytes + inFlight.totalBytes + totalBytes;
    const isFarBelow = !batch.isBlocked && expectedBytes <= SHARES.data * quotaBytes;
    if (isFarBelow || totalBytes === 0) return { dataBytes: totalBytes, totalBytes };
    const keyUse = key === null ? null : projection.classifyKey(key);
    // A retry only returns its cached result. The reservation covers an eviction in the meantime.
    if (keyUse === "known") return { dataBytes: totalBytes, totalBytes };

    const addedBytes = projection.estimateGrowth(command, "data");
    const growth = { dataBytes: addedBytes + (keyUse === "new" ? resultBytes : 0), totalBytes };
    const kind = addedBytes > 0 ? "add" : writtenBytes > 0 ? "overwrite" : "delete";
    const freeBytes = growth.dataBytes === 0 ? Number.POSITIVE_INFINITY : freeFor(kind, batch);
    if (growth.dataBytes > freeBytes) {
      return key === null || isConfirmed ? rejection(kind, batch) : "confirm";
    }
    if (inFlight.dataBytes + growth.dataBytes > freeBytes) return "wait";
    if (kind === "delete") return growth;
    if (batch.isBlocked) return "wait";
    const ceiling = Math.max(quotaBytes, usage.dataBytes + (1 - SHARES.data) * quotaBytes);
    // If waiting would free nothing, a single write may exceed the ceiling.
    const canShrink = inFlight.totalBytes > 0 || this.#canShrinkHistory;
    return expectedBytes > ceiling && canShrink ? "wait" : growth;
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

type WriteKind = "add" | "overwrite" | "delete";

/** Returns how much a write may add. Overwrites and deletes add only their cached result. */
function freeFor(kind: WriteKind, { quotaBytes, usage }: Batch): number {
  if (kind === "add") return SHARES.data * quotaBytes - usage.dataBytes;
  if (kind === "overwrite") return quotaBytes - usage.dataBytes;
  return Math.max(
    SHARES.deletes * quotaBytes - usage.dataBytes,
    SHARES.resultsOfDeletes * quotaBytes - usage.resultBytes,
  );
}

function rejection(kind: WriteKind, { quotaBytes }: Batch): RequestError {
  const nextStep =
    kind === "delete"
      ? "idempotency keys fill it, so send this request without one or wait until they expire"
      : "delete keys, or raise the memory limit or --quota-bytes of every node";
  return outOfSpace(`the memory quota of ${formatBytes(quotaBytes)} is exhausted: ${nextStep}`);
}

function add(sum: Growth, growth: Growth): void {
  sum.dataBytes += growth.dataBytes;
  sum.totalBytes += growth.totalBytes;
}
