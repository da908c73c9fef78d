/**
 * The limits of a scenario's nodes. A simulation rarely reaches the production limits, so some
 * scenarios use much lower ones.
 */

import { defaultLimits, type NodeLimits } from "../../src/actors/limits";
import { defaultHistory } from "../../src/actors/retention/history-compactor";
import { ENVELOPE_BYTES } from "../../src/codec/entry-size";
import { defaultFrameLimits } from "../../src/codec/frames";
import { SIZE_MARK_SPACING_BYTES } from "../../src/machines/raft/log-shape";
import { simulatedSnapshotSettings, tinyStore } from "../../src/simulation/cluster/cluster";
import type { NodeRecipe } from "../../src/simulation/node/node";
import { IDEMPOTENCY_LIMITS } from "../../src/store/kv/idempotency";
import { defaultStoreLimits } from "../../src/store/limits";
import { scaledDown } from "./draw-limits";
import type { Setup, SnapshotSetup } from "./scenario";

const smallLimits = {
  ...defaultLimits,
  batchCommandsMax: 3,
  batchBytesMax: 300,
  proposalsMax: 8,
  readsMax: 8,
  heldMessagesMax: 8,
  applySliceEntries: 3,
  applySliceUnits: 1,
  applyPauseMs: 2,
  readPageBytes: 500,
  readSliceUnits: 2,
  readCopyItemsMax: 2,
  historyCheckMs: 100,
  levelCheckMs: 100,
  historyFreeIntervalMs: 20,
  eventsCompactedMax: 10,
  watchMessageChanges: 2,
  watchMessageBytes: 100,
  watchWorkPerTurn: 5,
  watchCacheBytes: 2000,
  watchStallMs: 2000,
  leasesExpiredMax: 1,
  leaseKeysExpiredMax: 2,
  keysExpiredMax: 2,
} as const;

/** So short that the leader compacts constantly. */
const shortHistory = { historyBytes: 3000, historyAgeMs: 0 } as const;

/** Intervals short enough to elapse in a simulation. */
const often = {
  compareMs: 1000,
  leaseGraceMs: 4000,
  scrubEveryMs: 1000,
  watchProgressMs: 1000,
} as const;

/** A simulated history is too short for the usual blocks. */
const smallBlocks = { watchBlockChanges: 2 } as const;

/** Low retention of cached results. Retries must arrive within it to be deduplicated. */
const smallCacheLimits = { ageMsMin: 6000, newerKeysMin: 120, evictionsPerEntryMax: 4 } as const;

/** Sessions expire between two writes, and even between two attempts of one. */
const shortSessions = { idleMsMin: 400, newerUsesMin: 0, sessionsMax: 2 } as const;

type Limits = Pick<
  NodeRecipe,
  | "limits"
  | "storeLimits"
  | "idempotencyLimits"
  | "compaction"
  | "history"
  | "requestLimits"
  | "linkLimits"
>;

export function limitsOf(setup: Setup): Limits {
  const { faultPhase, requestLimits, streams } = setup;
  const unscaled = unscaledLimitsOf(setup);
  if (requestLimits === undefined) return unscaled;
  const scaled = { ...scaleDownData(unscaled), requestLimits };
  // A slow link is detected by its queue and its large messages, which need the production sizes.
  const canSlowLinks = streams && (faultPhase === "faultyMinority" || faultPhase === "longOutage");
  return canSlowLinks ? scaled : scaleDownLinks(scaled);
}

/** No simulated log has an entry that needs a larger frame. */
const SCALED_FRAME_BYTES_MAX = scaledDown(defaultLimits.commandBytesMax + ENVELOPE_BYTES);

/** Shrinks the maximum sizes of commands, pages and snapshot blocks. */
function scaleDownData({ limits, storeLimits, ...rest }: Limits): Limits {
  const lower = (name: "batchBytesMax" | "keyBytesExpiredMax" | "readPageBytes") =>
    Math.min(limits[name], scaledDown(defaultLimits[name]));
  return {
    ...rest,
    limits: {
      ...limits,
      batchBytesMax: lower("batchBytesMax"),
      commandBytesMax: SCALED_FRAME_BYTES_MAX - ENVELOPE_BYTES,
      keyBytesExpiredMax: lower("keyBytesExpiredMax"),
      readPageBytes: lower("readPageBytes"),
    },
    storeLimits: {
      ...storeLimits,
      snapshotBlockBytesMax: scaledDown(defaultStoreLimits.snapshotBlockBytesMax),
    },
  };
}

/** Shrinks the frames and queues of links, and the window that fills them. */
function scaleDownLinks({ limits, ...rest }: Limits): Limits {
  const window = {
    ...limits.window,
    bytesMax: scaledDown(defaultLimits.window.bytesMax),
    messageBytesMax: scaledDown(defaultLimits.window.messageBytesMax),
    markSpacingBytes: scaledDown(SIZE_MARK_SPACING_BYTES),
  };
  const linkLimits = {
    frameBytesMax: SCALED_FRAME_BYTES_MAX,
    queueBytesMax: scaledDown(defaultFrameLimits.queueBytesMax),
  };
  return { ...rest, limits: { ...limits, window }, linkLimits };
}

function unscaledLimitsOf(setup: Setup): Limits {
  const { isCramped, isForgetful, segmentBytesMax, snapshots } = setup;
  const limits = {
    ...(isCramped ? smallLimits : defaultLimits),
    ...often,
    ...smallBlocks,
    ...setup.limits,
  };
  return {
    limits: snapshots ? smallChunks(limits, snapshots) : limits,
    storeLimits: {
      ...tinyStore,
      segmentBytesMax,
      ...(isCramped && { recentBytesMax: 500 }),
      ...(snapshots && { snapshotBlockBytes: snapshots.blockBytes }),
    },
    compaction: snapshots
      ? { snapshotEntries: snapshots.entries, snapshotIntervalMs: snapshots.intervalMs }
      : simulatedSnapshotSettings,
    history: setup.history ?? (isCramped ? shortHistory : defaultHistory),
    idempotencyLimits: {
      ...(isForgetful ? smallCacheLimits : IDEMPOTENCY_LIMITS),
      ...(isCramped && { sessions: shortSessions }),
    },
  };
}

/** Above half of the quota, a snapshot is installed in place of the current state. */
export const quotaLimitsOf = ({ quotaBytes }: Setup): Partial<NodeLimits> =>
  quotaBytes === undefined
    ? {}
    : { quotaBytes, installBytesMax: quotaBytes / 2, quotaCheckMs: 200 };

const smallChunks = (limits: NodeLimits, snapshots: SnapshotSetup): NodeLimits => ({
  ...limits,
  snapshotLogBytesMin: snapshots.logBytesMin,
  window: {
    ...limits.window,
    snapshotChunkBytes: snapshots.chunkBytes,
    snapshotChunksMax: snapshots.chunksMax,
  },
});
