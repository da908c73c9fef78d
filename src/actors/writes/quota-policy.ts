/**
 * Decides whether a write fits the memory quota. As the quota fills, the writes that add data stop
 * first, so that users can still free space. With a quota of 100 MB:
 *
 *     data          what is accepted
 *     up to 80 MB   every write
 *     up to 95 MB   every write, but an account's holding must stay within its fair share
 *     up to 100 MB  overwrites that enlarge no value, deletes, and draining
 *     beyond        the same, but an overwrite only if it caches no result
 *
 * - *Data* is keys, values and holdings. Old versions are *history*. That can be compacted, so it
 *   can delay a write, but never causes a rejection.
 * - An account's *holding* is its leases, its sessions and the cached results of its writes.
 * - *Draining* is what a queue worker must write before it can delete a job. It has a *reserve* of
 *   4 MB beyond the 95 MB.
 *
 * `POLICY` has the exact rules for each kind of write, and `decideWrite` applies them. All
 * functions are pure; `memory-quota.ts` measures the usage.
 */
import type { StoredCommand } from "../../codec/commands";
import { getSpaceRules } from "../../model/request-kinds";
import { fitsShare } from "../../model/shares";
import type { DrainStep } from "../../store/kv/draining";
import { type Holding, LEASE_BYTES, measureHolding, SESSION_BYTES } from "../../store/kv/holdings";
import type { KvReader } from "../../store/kv/kv-reader";
import type { MemoryUsage } from "../../store/kv/memory-usage";

/** From this share of the quota or of a cap on, the rest is kept for accounts that hold little. */
export const SHARED_FROM = 0.8;

/** Thresholds, as shares of the quota. */
export const SHARES = {
  /** From here on, cached results are kept only for their minimum age. */
  evictResults: 0.75,
  warn: SHARED_FROM,
  /** The history is compacted to keep the total below this, so that writes rarely wait for it. */
  compact: 0.9,
  /** Data may grow up to here. The rest lets overwrites and watches continue. */
  data: 0.95,
  /** Beyond `data`, the steps of draining a backlog may add this much to the keys and leases. */
  registerWorker: 0.02,
  claimJob: 0.03,
  finishJob: 0.04,
  /** The history is never compacted below this. */
  historyMin: 0.025,
  /** A delete that finds nothing still caches a result. It fits while the data is below this, */
  deletes: 1.25,
  /** or while all cached results together are below this. */
  resultsOfDeletes: 0.25,
  /** Sessions may always occupy this much, because they make deleting many keys cheap. */
  sessionsMin: 0.025,
  /** An account whose leases, sessions and results stay below this is always within its share. */
  heldMin: 0.01,
} as const;

/** The most that some writes can add to the data, and to the data and history together. */
export interface Growth {
  dataBytes: number;
  totalBytes: number;
}

/** The use of the quota when a write is checked. */
export interface Usage extends MemoryUsage {
  readonly quotaBytes: number;
  /** What the writes that are accepted but not yet applied can add. */
  readonly inFlight: Readonly<Growth>;
  /** Once a write waits, later ones that need memory wait too, so a large one gets its turn. */
  readonly isBlocked: boolean;
  readonly canShrinkHistory: boolean;
  /** The leases, sessions and cached results of all accounts. */
  readonly totalHolding: Holding;
  /** The last result of `locateReserve` for this quota. */
  readonly reserveStartBytes: number | null;
  /** See `QuotaLimits`. */
  readonly deleteResultsShareMax: number;
}

/** What one write can add, and who pays for it. */
export interface Cost extends Readonly<Growth> {
  /** The part of `dataBytes` that is a lease, a session or a cached result. */
  readonly heldBytes: number;
  /** What the sender already holds, or null if it need not leave a share to other accounts. */
  readonly holding: Holding | null;
}

/** The kinds of write. Their rows in `POLICY` describe them. */
export type WriteKind =
  "add" | "overwrite" | "firstSessions" | "delete" | "emptyDelete" | "exempt" | DrainStep;

/**
 * Whether an account may add `wanted` bytes to its holding. A holding cannot be taken back early,
 * so an account that holds much must leave space. The writes in flight, `pendingBytes`, count as
 * its own, because they might be.
 */
type ShareRule = (usage: Usage, holding: Holding, wanted: number, pendingBytes: number) => boolean;

interface Rules {
  /** How much data the write may add. Overwrites and deletes add only their cached result. */
  readonly freeBytes: (usage: Usage, cost: Cost) => number;
  /** null if accounts are not held to a share. */
  readonly share: ShareRule | null;
  /** Whether the write waits while the history leaves no space for it. */
  readonly waitsForHistory: boolean;
}

const dataShare = fairShareUpTo(SHARES.data);
const quotaShare = fairShareUpTo(1);

const POLICY: Readonly<Record<WriteKind, Rules>> = {
  /** Adds a key, a lease or a session, or enlarges a value. */
  add: {
    freeBytes: ({ dataBytes, quotaBytes }) => SHARES.data * quotaBytes - dataBytes,
    share: dataShare,
    waitsForHistory: true,
  },
  /** Replaces values without enlarging them. */
  overwrite: {
    freeBytes: ({ dataBytes, quotaBytes }) => quotaBytes - dataBytes,
    share: quotaShare,
    waitsForHistory: true,
  },
  /** Opens one of the sessions that always fit. */
  firstSessions: {
    freeBytes: ({ quotaBytes, totalHolding }) =>
      SHARES.sessionsMin * quotaBytes - totalHolding.sessions * SESSION_BYTES,
    share: null,
    waitsForHistory: false,
  },
  /** Frees data. It has a limit only because its cached result can be larger than a tiny key. */
  delete: {
    freeBytes: ({ deleteResultsShareMax, quotaBytes, resultBytes, totalHolding }, { holding }) =>
      deleteResultsShareMax * quotaBytes -
      Math.min((holding ?? totalHolding).resultBytes, resultBytes),
    share: null,
    waitsForHistory: false,
  },
  /** Finds nothing to free. Shares apply only while new data is still accepted. */
  emptyDelete: {
    freeBytes: freeForResults,
    share: (usage, ...claim) =>
      usage.dataBytes >= SHARES.data * usage.quotaBytes || quotaShare(usage, ...claim),
    waitsForHistory: false,
  },
  /** Always fits, like a change of accounts. */
  exempt: {
    freeBytes: () => Number.POSITIVE_INFINITY,
    share: null,
    waitsForHistory: false,
  },
  // The steps of draining ignore an account's results, or its producers could stop its consumers.
  registerWorker: {
    freeBytes: (usage) => freeInReserve(usage, SHARES.registerWorker),
    share: ({ quotaBytes }, { leases }) => leases * LEASE_BYTES <= SHARES.heldMin * quotaBytes,
    waitsForHistory: true,
  },
  claimJob: {
    freeBytes: (usage) => freeInReserve(usage, SHARES.claimJob),
    share: null,
    waitsForHistory: true,
  },
  finishJob: {
    freeBytes: (usage) => freeInReserve(usage, SHARES.finishJob),
    share: null,
    waitsForHistory: true,
  },
};

/** `wait`: the write may fit once earlier writes are applied or the history is compacted. */
export type PolicyDecision = "accept" | "wait" | "exceedsQuota" | "exceedsShare";

/** Applies the row for `kind`. Writes in flight can delay a write, but never exhaust the quota. */
export function decideWrite(kind: WriteKind, usage: Usage, cost: Cost): PolicyDecision {
  const rules = POLICY[kind];
  if (cost.dataBytes > 0) {
    const freeBytes = rules.freeBytes(usage, cost);
    const pendingBytes = usage.inFlight.dataBytes;
    if (cost.dataBytes > freeBytes) return "exceedsQuota";
    if (exceedsShare(rules, usage, cost, 0)) return "exceedsShare";
    if (pendingBytes + cost.dataBytes > freeBytes) return "wait";
    if (exceedsShare(rules, usage, cost, pendingBytes)) return "wait";
  }
  return rules.waitsForHistory && mustWaitForHistory(usage, cost) ? "wait" : "accept";
}

/** Whether a write of any kind fits, so that its exact cost need not be looked up. */
export function fitsAnyKind(usage: Usage, totalBytes: number, hasShare: boolean): boolean {
  if (totalBytes === 0) return true;
  if (usage.isBlocked || (hasShare && doSharesApply(usage, totalBytes))) return false;
  return totalAfterWrite(usage, totalBytes) <= SHARES.data * usage.quotaBytes;
}

/** Returns a write's ordinary kind, which is never a `DrainStep`. */
export function classifyWrite(
  state: Pick<KvReader, "mayFreeData">,
  command: StoredCommand,
  { quotaBytes, totalHolding }: Usage,
  { dataBytes, heldBytes }: Cost,
): WriteKind {
  const { quota } = getSpaceRules(command);
  if (quota === "data") {
    const enlargesKeys = dataBytes > heldBytes;
    return enlargesKeys || command.op === "grant" ? "add" : "overwrite";
  }
  if (quota === "delete") return state.mayFreeData(command) ? "delete" : "emptyDelete";
  if (quota === "exempt") return "exempt";
  const sessionBytes = (totalHolding.sessions + 1) * SESSION_BYTES;
  return sessionBytes <= SHARES.sessionsMin * quotaBytes ? "firstSessions" : "add";
}

/** A write counts as a `DrainStep` only if it stores data and would otherwise be rejected. */
export const needsReserve = (kind: WriteKind, decision: PolicyDecision): boolean =>
  decision === "exceedsQuota" && (kind === "add" || kind === "overwrite");

/**
 * Returns the size of the keys and leases at which the reserve for draining begins. That is usually
 * 95 % of the quota. But if the quota was lowered to 100 MB with 150 MB stored, it begins at
 * 150 MB, so that workers can still drain. It then only moves down, so no writes can enlarge it.
 */
export function locateReserve(usage: Usage): number {
  const { quotaBytes, reserveStartBytes } = usage;
  const keyBytes = usage.dataBytes - usage.resultBytes;
  const usualBytes = SHARES.data * quotaBytes;
  const wasQuotaLowered = keyBytes > usualBytes + SHARES.claimJob * quotaBytes;
  const firstBytes = wasQuotaLowered ? keyBytes : usualBytes;
  return Math.min(reserveStartBytes ?? firstBytes, Math.max(usualBytes, keyBytes));
}

function freeInReserve(usage: Usage, share: number): number {
  const usedBytes = usage.dataBytes - usage.resultBytes - locateReserve(usage);
  return Math.min(share * usage.quotaBytes - usedBytes, freeForResults(usage));
}

function freeForResults({ dataBytes, quotaBytes, resultBytes }: Usage): number {
  return Math.max(
    SHARES.deletes * quotaBytes - dataBytes,
    SHARES.resultsOfDeletes * quotaBytes - resultBytes,
  );
}

/** Keeps the quota between `SHARED_FROM` and `end` for accounts that hold little. */
function fairShareUpTo(end: number): ShareRule {
  return ({ dataBytes, quotaBytes }, holding, wanted, pendingBytes) => {
    const held = measureHolding(holding) + pendingBytes;
    if (held + wanted <= SHARES.heldMin * quotaBytes) return true;
    const capacity = SHARED_FROM * quotaBytes;
    const reserve = end * quotaBytes - capacity;
    return fitsShare({ capacity, reserve, used: dataBytes + pendingBytes, held, wanted });
  };
}

function exceedsShare({ share }: Rules, usage: Usage, cost: Cost, pendingBytes: number): boolean {
  const { heldBytes, holding, totalBytes } = cost;
  if (share === null || holding === null || heldBytes === 0) return false;
  return doSharesApply(usage, totalBytes) && !share(usage, holding, heldBytes, pendingBytes);
}

/** Whether data and history together would exceed the quota, and waiting can change that. */
function mustWaitForHistory(usage: Usage, { totalBytes }: Cost): boolean {
  const { canShrinkHistory, dataBytes, inFlight, isBlocked, quotaBytes } = usage;
  if (isBlocked) return true;
  // Even data at or above the quota leaves the history 5 % of it.
  const ceiling = Math.max(quotaBytes, dataBytes + (1 - SHARES.data) * quotaBytes);
  // If waiting would free nothing, a single write may exceed the ceiling.
  const canShrink = inFlight.totalBytes > 0 || canShrinkHistory;
  return canShrink && totalAfterWrite(usage, totalBytes) > ceiling;
}

const doSharesApply = ({ dataBytes, inFlight, quotaBytes }: Usage, totalBytes: number): boolean =>
  dataBytes + inFlight.dataBytes + totalBytes > SHARED_FROM * quotaBytes;

const totalAfterWrite = (
  { dataBytes, historyBytes, inFlight }: Usage,
  totalBytes: number,
): number => dataBytes + historyBytes + inFlight.totalBytes + totalBytes;
