import { defaultWindow, type WindowLimits } from "../machines/raft/progress";
import { type AdmissionLimits, defaultAdmissionLimits } from "./requests/admission";

/** Every bound of a running node, by name. */
export interface NodeLimits extends AdmissionLimits {
  /** Writes under way on this node before new ones wait for room. */
  readonly proposalsMax: number;
  /** Commands in one batch. */
  readonly batchCommandsMax: number;
  /** Bytes of commands in one batch; one command always fits. */
  readonly batchBytesMax: number;
  /** How long a batch is held back for more requests: see `Batcher`. */
  readonly batchDelayMsMax: number;
  /** Reads that nobody has answered yet before new ones are told `overloaded`. */
  readonly readsMax: number;
  /** Changes of membership, and transfers, under way before new ones are told `overloaded`. */
  readonly changesMax: number;
  /** Raft messages that wait for a hard state to be on disk before the oldest are dropped. */
  readonly heldMessagesMax: number;
  /** Entries applied before other work gets a turn. */
  readonly applySliceEntries: number;
  /** Bytes read from the log at once to be applied or shown. */
  readonly readPageBytes: number;
  /** How long to wait before asking for a leader again. Units: ms. */
  readonly retryDelayMs: number;
  /** How long one node waits for another's part of a status. Units: ms. */
  readonly reportTimeoutMs: number;
  /** How long to wait for the status or state hashes of a peer that is alive. Units: ms. */
  readonly peerAnswerTimeoutMs: number;
  /** How long a former leader may still respond after another one is known. Units: ms. */
  readonly lateAnswerMs: number;
  /** A node lags once a committed entry has waited this long to be applied. Units: ms. */
  readonly lagMsMax: number;
  /** It has caught up once committed entries wait no longer than this. Units: ms. */
  readonly caughtUpLagMsMax: number;
  /** How long a follower first waits for a read index; doubles after a timeout. Units: ms. */
  readonly readIndexTimeoutMs: number;
  /** How long a node that stops tries to transfer leadership. Units: ms. */
  readonly handOverTimeoutMs: number;
  /**
   * Between two slices of a snapshot that is loaded: whoever else runs on this machine, other nodes
   * of a cluster perhaps, is not to wait for one that has time. Units: ms.
   */
  readonly loadRestMs: number;
  /** How often a leader looks whether there is something to do for it: see `Upkeep`. Units: ms. */
  readonly upkeepMs: number;
  /** The same while compacted history is still to be freed. Units: ms. */
  readonly collectMs: number;
  /** false makes a simulated node behave like a version without command levels. */
  readonly raisesLevel: boolean;
  /** How often a node compares its state with that of the others. Units: ms. */
  readonly compareMs: number;
  /** From one time to the next that a node reads the state in its memory again. Units: ms. */
  readonly scrubEveryMs: number;
  /** How much of it at once; each item counts 1 KiB beside what it holds. Units: bytes. */
  readonly scrubBytes: number;
  /** Between two such parts. Units: ms. */
  readonly scrubPauseMs: number;
  /** Changes that one compaction forgets at most, unless a client asks for it. */
  readonly eventsCompactedMax: number;
  /** Renewals of leases go into one entry in so many ms. */
  readonly renewalsEveryMs: number;
  /** With so many leases it goes at once. */
  readonly leasesRenewedMax: number;
  /** How long that entry may take. Units: ms. */
  readonly renewalTimeoutMs: number;
  /** How often a leader looks for leases whose time is up. Units: ms. */
  readonly expiryCheckMs: number;
  /** How long the entry that ends them may take before they are looked for again. Units: ms. */
  readonly expiryTimeoutMs: number;
  /** Leases that one entry ends, and their keys; one lease always ends whole. */
  readonly leasesExpiredMax: number;
  readonly leaseKeysExpiredMax: number;
  /** Watches of this node's clients before new ones are told `overloaded`. */
  readonly watchesMax: number;
  /** Changes in one message to a watch, and how many one that is behind looks at in a row. */
  readonly watchMessageChanges: number;
  /** Keys and values in one message to a watch; one change always fits. Units: bytes. */
  readonly watchMessageBytes: number;
  /** Messages to watches, changes looked at and KiB read for them before other work gets a turn. */
  readonly watchWorkPerTurn: number;
  /** How often a watch is told that it has missed nothing. Units: ms. */
  readonly watchProgressMs: number;
  /** How long a watch may take nothing before it is ended. Units: ms. */
  readonly watchStallMs: number;
  /** How often a node looks for room on its disk and repeats the durable mark. Units: ms. */
  readonly diskCheckMs: number;
  /** Entries that a leader without any room keeps in memory before it refuses deletes, too. */
  readonly keptDeletesMax: number;
  /** A data sync of the log that takes longer is slow. Units: ms. */
  readonly slowSyncMs: number;
  /** Between two syncs that are looked at. Units: ms. */
  readonly syncSampleMs: number;
  /** So many slow ones in a row are told of, and so many quick ones once they were. */
  readonly slowSyncsToTell: number;
  readonly quickSyncsToTell: number;
  /** How long the last sync that was looked at still says something of the disk. Units: ms. */
  readonly syncMemoryMs: number;
  /**
   * A snapshot is due once the log has grown by a KiB for each of `--snapshot-entries`, but within
   * these bounds, and a part of the last snapshot besides: `dueBytes`. A directory stays below
   *
   *     4 · live data + 3 · that growth + 16 MiB of reserve + 10 MiB
   *
   * which is two segments beside the live data at the lower bound. That is so as long as the data
   * neither shrinks nor compresses worse than it did, and while a snapshot is synced no more is
   * logged than 3 MiB and a seventh of it: three times what is more comes on top. (Of the four only
   * 3.75 are reckoned with, and of the 10 MiB segments round up by two at most. That leaves each of
   * three syncs 2.7 MiB and a twelfth, beside the quarter that `writingBytes` leaves it.) Live data
   * is keys and values, or a snapshot's file where that is longer: it holds the remembered answers
   * too. A snapshot on its way to a peer, or from one, is extra. Units: bytes.
   */
  readonly snapshotLogBytesMin: number;
  readonly snapshotLogBytesMax: number;
  /** How much may be on its way to one peer. */
  readonly window: WindowLimits;
}

export const defaultLimits: NodeLimits = {
  ...defaultAdmissionLimits,
  proposalsMax: 8192,
  batchCommandsMax: 1024,
  batchBytesMax: 1024 * 1024,
  batchDelayMsMax: 4,
  readsMax: 65_536,
  changesMax: 64,
  heldMessagesMax: 1024,
  applySliceEntries: 2048,
  readPageBytes: 1024 * 1024,
  retryDelayMs: 20,
  reportTimeoutMs: 600,
  peerAnswerTimeoutMs: 600,
  lateAnswerMs: 100,
  lagMsMax: 5000,
  caughtUpLagMsMax: 1000,
  readIndexTimeoutMs: 500,
  handOverTimeoutMs: 2000,
  loadRestMs: 2,
  upkeepMs: 1000,
  raisesLevel: true,
  collectMs: 50,
  compareMs: 10_000,
  scrubEveryMs: 30_000,
  scrubBytes: 512 * 1024,
  scrubPauseMs: 50,
  eventsCompactedMax: 50_000,
  renewalsEveryMs: 250,
  leasesRenewedMax: 10_000,
  renewalTimeoutMs: 5000,
  expiryCheckMs: 250,
  expiryTimeoutMs: 1000,
  leasesExpiredMax: 1000,
  leaseKeysExpiredMax: 10_000,
  watchesMax: 100_000,
  watchMessageChanges: 1000,
  watchMessageBytes: 1024 * 1024,
  watchWorkPerTurn: 5000,
  watchProgressMs: 5000,
  watchStallMs: 30_000,
  diskCheckMs: 1000,
  keptDeletesMax: 16_384,
  slowSyncMs: 10,
  syncSampleMs: 100,
  slowSyncsToTell: 5,
  quickSyncsToTell: 20,
  syncMemoryMs: 10_000,
  snapshotLogBytesMin: 2 * 1024 * 1024,
  snapshotLogBytesMax: 64 * 1024 * 1024,
  window: defaultWindow,
};

/**
 * Raises every limit that waits for a peer. The election timeout is the operator's upper bound for
 * a round trip, because no election succeeds over a slower network. `handOverTimeoutMs` stays
 * fixed: a stop must end within 5 s, and the transfer continues once `TimeoutNow` is sent.
 */
export function scaleLimits(limits: NodeLimits, electionTimeoutMs: number): NodeLimits {
  const atLeast = (ms: number, timeouts: number) =>
    Math.max(ms, Math.ceil(timeouts * electionTimeoutMs));
  return {
    ...limits,
    peerAnswerTimeoutMs: atLeast(limits.peerAnswerTimeoutMs, 1.5),
    lateAnswerMs: atLeast(limits.lateAnswerMs, 0.2),
    lagMsMax: atLeast(limits.lagMsMax, 2),
    caughtUpLagMsMax: atLeast(limits.caughtUpLagMsMax, 1),
    // One round trip to the leader, the leader's round in progress, and the round for this read.
    readIndexTimeoutMs: atLeast(limits.readIndexTimeoutMs, 3),
    renewalTimeoutMs: atLeast(limits.renewalTimeoutMs, 3),
    expiryTimeoutMs: atLeast(limits.expiryTimeoutMs, 2),
  };
}
