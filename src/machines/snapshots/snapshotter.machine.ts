/**
 * Schedules snapshots and the log truncation that follows them (Raft §7): "servers must decide when
 * to snapshot. If a server snapshots too often, it wastes disk bandwidth and energy; if it
 * snapshots too infrequently, it risks exhausting its storage capacity". Each node decides
 * independently, in any role.
 *
 * The cycle is idle → snapshotting → publishing → truncating → idle. The state is captured at one
 * index and written in slices, so that the node keeps serving requests. The machine waits in
 * `resting` after the disk was full.
 */

import { ignoring } from "../ignored-events";
import { initialContext, snapshotterSetup } from "./snapshotter-setup";

/**
 * A request starts a snapshot, or returns immediately if nothing was applied since the last one.
 */
const onRequest = [
  { guard: "hasNews", target: "snapshotting" },
  { actions: "answerNothingNew" },
] as const;

/** Aborts the running snapshot if a newer one was installed, or the disk is full. */
const whileWriting = {
  "snapshot.installed": {
    target: "idle",
    actions: ["abandonSnapshot", "noteInstalled", "answerAbandoned"],
  },
  "room.lacking": { target: "resting", actions: ["abandonSnapshot", "answerNoRoom"] },
  applied: { actions: "noteApplied" },
  "snapshot.damaged": { actions: "noteDamaged" },
  ...ignoring("snapshot.requested", "log.cut"),
} as const;

const ignoreProgressEvents = ignoring(
  "snapshot.written",
  "snapshot.synced",
  "snapshot.published",
  "log.cut",
  "room.lacking",
);

export const snapshotterMachine = snapshotterSetup.createMachine({
  id: "compaction",
  context: initialContext,
  initial: "idle",
  states: {
    idle: {
      always: { guard: "isDue", target: "snapshotting" },
      after: {
        interval: [
          { guard: "hasNews", target: "snapshotting" },
          { target: "idle", reenter: true, actions: "waitWholeInterval" },
        ],
      },
      on: {
        applied: { actions: "noteApplied" },
        "snapshot.requested": onRequest,
        "snapshot.damaged": { target: "snapshotting", actions: "noteDamaged" },
        "snapshot.installed": { actions: "noteInstalled" },
        ...ignoreProgressEvents,
      },
    },
    snapshotting: {
      entry: ["noteBegun", "waitWholeInterval", "rollLog"],
      initial: "aligning",
      on: {
        ...whileWriting,
        ...ignoring("snapshot.synced", "snapshot.published"),
      },
      states: {
        /**
         * Waits until the entries in earlier segments are applied. The snapshot then covers those
         * segments completely, so that all of them can be deleted.
         */
        aligning: {
          always: { guard: "isAligned", target: "writing" },
          after: { alignDelay: "writing" },
          on: ignoring("snapshot.written"),
        },
        writing: {
          entry: ["beginSnapshot", "writeSnapshot"],
          on: {
            "snapshot.written": "#compaction.publishing",
          },
        },
      },
    },
    publishing: {
      initial: "syncing",
      on: {
        ...whileWriting,
        ...ignoring("snapshot.written"),
      },
      states: {
        /** Syncs the log as well, because a crash must not leave a gap between log and snapshot. */
        syncing: {
          entry: "syncSnapshot",
          on: {
            "snapshot.synced": "naming",
            ...ignoring("snapshot.published"),
          },
        },
        naming: {
          entry: "publishSnapshot",
          on: {
            "snapshot.published": { target: "#compaction.truncating", actions: "notePublished" },
            ...ignoring("snapshot.synced"),
          },
        },
      },
    },
    truncating: {
      on: {
        "log.cut": { target: "idle", actions: "answerPublished" },
        "snapshot.installed": { target: "idle", actions: ["noteInstalled", "answerPublished"] },
        applied: { actions: "noteApplied" },
        "snapshot.damaged": { actions: "noteDamaged" },
        ...ignoring("snapshot.requested", "snapshot.written", "snapshot.synced"),
        ...ignoring("snapshot.published", "room.lacking"),
      },
    },
    /** The disk was full. Only a request or damage triggers a retry before the delay ends. */
    resting: {
      after: {
        roomDelay: [{ guard: "hasNews", target: "snapshotting" }, { target: "idle" }],
      },
      on: {
        applied: { actions: "noteApplied" },
        "snapshot.requested": onRequest,
        "snapshot.damaged": { target: "snapshotting", actions: "noteDamaged" },
        "snapshot.installed": { target: "idle", actions: "noteInstalled" },
        ...ignoreProgressEvents,
      },
    },
  },
});
