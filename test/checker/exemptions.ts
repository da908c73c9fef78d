/**
 * Everything that the checker waives. A check that accepts a wrong or missing result, and a fault
 * that is withheld because the product cannot survive it, must go through `Exemptions.applies`.
 * A fault of the product never gets an entry here.
 */
import type { FatalErrorCode, StartupErrorCode } from "../../src/model/errors";
import type { SimulatedNode } from "../../src/simulation/node/node";

/**
 * Each exemption, with the limit that justifies it: an item of "What is not guaranteed" in
 * docs/learn/guarantees.md, or of docs/reference/edge-cases.md.
 */
export const EXEMPTIONS = {
  /** A damaged node may lack the entries that it had when the fault hit it, but no later ones. */
  lostEntries: "Lost disks",
  /** A node whose hard state was lost may return to an earlier term and vote in it again. */
  lostVotes: "Lost disks",
  /** The durable image of a disk is not recovered while it contains a corrupted file. */
  damagedImage: "Lost disks",
  /** A damaged log may be discarded up to the newest snapshot, so the older one is no fallback. */
  damagedLog: "Damage to both the log and the newest snapshot",
  /** A node that may be unable to start is left out of the liveness phase, or wiped if named. */
  lostNode: "Lost disks",
  /** Whole disks are lost only on a minority, and only if the other nodes can detect it. */
  undetectableWipe: "Detecting wiped disks",
  /** A node need not detect its own rollback. If no peer does, it is wiped before it votes. */
  undetectedRollback: "A reverted disk",
  /** Founders without entries need not elect a leader while a damaged node has a log. */
  blankFounders: "Failures while a cluster is founded",
  /** A log loses its tail only if the mark in the hard state covers that tail. */
  unmarkedTail: "Disks that ignore syncs",
  /** No bit flips after the last mark, and the power stays on until a needed mark is synced. */
  unmarkedDamage: "Corruption combined with a power failure",
  /** The state and responses of a node with a flipped bit are not checked until its deadline. */
  corruptNode: "Corrupt memory before it is detected",
  /** A wrong result of such a node counts as a lost response, also if a follower passes it on. */
  corruptResult: "Corrupt memory before it is detected",
  /** Only safety is checked if no majority of the voters is intact and can connect. */
  noQuorum: "Progress without a quorum",
  /** Only safety is checked if every intact majority needs a founder whose disk is not bound. */
  lateFounders: "Votes of late founders",
  /** Only safety and recovery are checked if every healthy majority needs a voter that is slow. */
  slowMajority: "Progress on very slow disks and links",
  /** Two nodes that have no current address of each other do not count for the same quorum. */
  unknownAddress: "Votes of damaged or moved nodes",
  /** A liveness check that stores data need not finish if the quota has no space for that data. */
  fullQuota: "Writes beyond the quota",
  /** A retry may be applied again once its cached result can have been evicted. */
  lateRetry: "Retries after the retention period",
} as const;
export type Exemption = keyof typeof EXEMPTIONS;

/** Whether a run that has used these exemptions had no liveness phase. */
export const skipsLiveness = (used: Iterable<string>): boolean =>
  [...used].some((name) => name === "noQuorum" || name === "lateFounders");

/**
 * The errors with which a node may stop after each fault, as docs/operations/recovery.md specifies
 * them.
 */
export const STOP_CODES = {
  failedSync: ["fsync_failed", "write_failed"],
  failedSyncAtStart: ["fsync_failed", "write_failed", "data_unreadable"],
  readOnlyDisk: ["fsync_failed", "write_failed", "data_unreadable"],
  noSpaceToStart: ["disk_full"],
  corruptMemory: ["memory_corrupted", "state_diverged"],
  wrongPin: ["wrong_cluster"],
  tail: [],
  log: ["log_corrupted"],
  snapshot: ["snapshot_corrupted"],
  anything: [
    "log_corrupted",
    "snapshot_corrupted",
    "hard_state_corrupted",
    "identity_corrupted",
    "wiped",
    "copied",
  ],
} as const satisfies Record<string, readonly (FatalErrorCode | StartupErrorCode)[]>;
export type Fault = keyof typeof STOP_CODES;

/** What a disk has lost: the log's tail, a part of the log or of a snapshot, or any file. */
export type Loss = Extract<Fault, "tail" | "log" | "snapshot" | "anything">;

interface AllowedStop {
  readonly node: SimulatedNode;
  readonly codes: readonly string[];
  readonly lasts: () => boolean;
}

/** The exemptions of one run. */
export class Exemptions {
  readonly used = new Set<Exemption>();
  readonly #stops: AllowedStop[] = [];

  /** Returns `condition`, and records the exemption as used if that is true. */
  applies(exemption: Exemption, condition: boolean): boolean {
    if (condition) this.used.add(exemption);
    return condition;
  }

  /** Allows the errors of a fault while it `lasts`: by default, until the process ends. */
  allowStop(node: SimulatedNode, fault: Fault, lasts?: () => boolean): void {
    const { process } = node;
    const isSameProcess = () => node.process === process;
    this.#stops.push({ node, codes: STOP_CODES[fault], lasts: lasts ?? isSameProcess });
  }

  mayStop(node: SimulatedNode, code: string): boolean {
    return this.#stops.some((one) => one.node === node && one.codes.includes(code) && one.lasts());
  }
}
