/** A follower on a slow link, which needs a snapshot while the writes continue. */

import { bytesBetween } from "../../../src/machines/raft/log-shape";
import { defaultWindow } from "../../../src/machines/raft/progress";
import { cutLog, HELD_BYTES_MAX } from "../../../src/machines/raft/snapshots";
import { indexPlus } from "../../../src/model/types";
import { inspect } from "../../support/inspect";
import { PROGRESS } from "../check-names";
import { applyConditions, DEFAULT_TIMING } from "../conditions";
import { type Mutant, ruleOn } from "./mutant";
import { onRequest, type Script } from "./script";

const MIB = 1024 * 1024;
const VALUE_BYTES = 64 * 1024;
const WRITE_INTERVAL_MS = 320;
/** Nearly all of a snapshot is history, and it is much larger than the log between two. */
const HISTORY = { historyBytes: 5 * MIB, historyAgeMs: 0 };
const LOG_BYTES_MIN = MIB / 4;
/** The log between two snapshots, which grows with their size. */
const SPACING_BYTES_MAX = LOG_BYTES_MIN + HISTORY.historyBytes / 2;

/**
 * The follower's link carries `linkFactor` times the rate of the writes. At 2 or more it must catch
 * up with one snapshot, and at any speed the leader's log must stay bounded.
 */
export const distantFollower = (linkFactor: number): Script => ({
  seedsMax: 1,
  setup: {
    timing: DEFAULT_TIMING,
    streams: true,
    segmentBytesMax: MIB / 4,
    history: HISTORY,
    snapshots: {
      ...onRequest,
      entries: 12,
      logBytesMin: LOG_BYTES_MIN,
      blockBytes: VALUE_BYTES,
      chunksMax: defaultWindow.snapshotChunksMax,
    },
  },
  play({ demand, kit, run }) {
    const leader = kit.leader();
    const [follower] = kit.others(leader);
    const internals = inspect(leader);
    if (follower === undefined || internals === undefined) throw new Error("three nodes");
    const random = run.cluster.random.fork("values");
    // Each block of a snapshot holds one value, so repeating it does not help the compression.
    const bytes = Uint8Array.from({ length: VALUE_BYTES }, () => random.whole(0, 255));
    const sentSnapshots = new Set<number>();
    const write = () => {
      new DataView(bytes.buffer).setFloat64(0, kit.nowMs);
      const value = { kind: "bytes", bytes: bytes.slice() } as const;
      kit.submit(
        { op: "set", key: "key", value, condition: null, idempotencyKey: null },
        { on: leader },
      );
      kit.run(WRITE_INTERVAL_MS);
      const { leadership, log, snapshot } = internals.context;
      const transfer = leadership?.progress.get(follower.id)?.transfer;
      if (transfer) sentSnapshots.add(transfer.snapshot.lastIndex);
      const bytesMax = 3 * SPACING_BYTES_MAX + HELD_BYTES_MAX + (snapshot?.byteLength ?? 0);
      demand(
        PROGRESS,
        () => bytesBetween(log, indexPlus(log.baseIndex, 1), log.lastIndex) <= bytesMax,
        0,
      );
    };
    const writesPerHistory = HISTORY.historyBytes / VALUE_BYTES;
    kit.run(1000);
    kit.kill(follower);
    for (let count = 0; count < writesPerHistory; count++) write();
    const bytesPerMs = (linkFactor * VALUE_BYTES) / WRITE_INTERVAL_MS;
    applyConditions(run.cluster, {
      fromMs: 0,
      hosts: [follower.host],
      bytesPerMs,
      roundTripMs: 200,
    });
    kit.boot(follower);
    const isCaughtUp = () => leader.witness.lastIndex - follower.witness.lastIndex <= 3;
    for (let count = 0; count < 2 * writesPerHistory && !isCaughtUp(); count++) write();
    demand(
      PROGRESS,
      () => (linkFactor >= 2 ? isCaughtUp() && sentSnapshots.size === 1 : sentSnapshots.size > 1),
      0,
    );
  },
});

const logHeldForSmallSnapshot: Mutant = {
  id: "log-held-for-small-snapshot",
  bug: "The leader deletes the entries after a snapshot while it is still sending that snapshot.",
  source: "ours: up to 0.6.0, it retained only a quarter of the snapshot's size",
  caughtBy: [PROGRESS],
  actions: {
    cutLog: ruleOn(["snapshot.published"], (context, event) => {
      const { snapshot } = event;
      const smaller = { ...snapshot, byteLength: snapshot.byteLength / 32 };
      const update = cutLog(context, { ...event, snapshot: smaller });
      return update.context ? { ...update, context: { ...update.context, snapshot } } : update;
    }),
  },
  script: distantFollower(2),
};

export const distantFollowerMutants: readonly Mutant[] = [logHeldForSmallSnapshot];
