/** The snapshot machine's transitions and effects. */
import { describe, expect, test } from "bun:test";
import { createActor } from "xstate";
import { snapshotterMachine } from "../../../src/machines/snapshots/snapshotter.machine";
import {
  ALIGN_DELAY_MS,
  NO_SPACE_DELAY_MS_MIN,
} from "../../../src/machines/snapshots/snapshotter-setup";
import {
  after,
  begins,
  begun,
  finish,
  inProgress,
  settings,
  start,
  taken,
} from "./snapshotter-driver";

describe("the snapshot life cycle", () => {
  test("captures, writes, syncs and publishes before truncating the log", () => {
    const compaction = start();
    expect(compaction.state).toBe("idle");
    expect(compaction.apply(99)).toEqual([]);
    expect(compaction.apply(100)).toEqual([...begins]);
    expect(compaction.state).toEqual({ snapshotting: "writing" });
    expect(compaction.written()).toEqual(["syncSnapshot"]);
    expect(compaction.state).toEqual({ publishing: "syncing" });
    expect(compaction.sync()).toEqual(["publishSnapshot"]);
    expect(compaction.state).toEqual({ publishing: "naming" });
    // The log keeps growing.
    expect(compaction.sync()).toEqual([]);
    expect(compaction.publish(100)).toEqual([]);
    expect(compaction.state).toBe("truncating");
    expect(compaction.cut()).toEqual(["finished published"]);
    expect(compaction.state).toBe("idle");
  });

  test("delays the capture until all entries of the previous segment are applied", () => {
    const compaction = start();
    expect(compaction.apply(100, 0, 103)).toEqual(["rollLog"]);
    expect(compaction.state).toEqual({ snapshotting: "aligning" });
    expect(compaction.apply(102, 0, 140)).toEqual([]);
    expect(compaction.apply(103, 0, 150)).toEqual(["beginSnapshot", "writeSnapshot"]);
  });

  test("stops waiting for entries that may never be applied", () => {
    const compaction = start();
    compaction.apply(100, 0, 103);
    expect(compaction.elapse(ALIGN_DELAY_MS)).toEqual(["beginSnapshot", "writeSnapshot"]);
  });

  test("counts entries applied during a snapshot toward the next one", () => {
    const compaction = begun();
    expect(compaction.apply(199)).toEqual([]);
    compaction.written();
    compaction.sync();
    compaction.apply(230);
    compaction.publish(100);
    // The next snapshot is overdue and starts immediately.
    expect(compaction.cut()).toEqual(["finished published", ...begins]);
  });
});

describe("a snapshot request", () => {
  test("starts a snapshot even if none is due", () => {
    const compaction = start();
    compaction.apply(1);
    expect(compaction.request()).toEqual([...begins]);
    finish(compaction, 1);
  });

  test("returns the last snapshot if nothing was applied since", () => {
    const compaction = start({ lastSnapshot: taken(7) });
    expect(compaction.request()).toEqual(["finished nothingNew"]);
    compaction.apply(8);
    compaction.request();
    finish(compaction, 8);
    expect(compaction.request()).toEqual(["finished nothingNew"]);
  });

  test("joins the snapshot in progress", () => {
    for (const [, begin] of inProgress) expect(begin().request()).toEqual([]);
    const compaction = begun();
    compaction.request();
    compaction.written();
    compaction.sync();
    compaction.publish(100);
    expect(compaction.request()).toEqual([]);
    expect(compaction.cut()).toEqual(["finished published"]);
  });
});

describe("installing the leader's snapshot", () => {
  test.each(inProgress)("aborts the local snapshot: %s", (_, begin) => {
    const compaction = begin();
    expect(compaction.install(500, { bytes: 40 })).toEqual([
      "abandonSnapshot",
      "finished abandoned",
    ]);
    expect(compaction.state).toBe("idle");
    // The next snapshot is scheduled from the installed one.
    expect(compaction.apply(599)).toEqual([]);
    expect(compaction.apply(600)).toEqual([...begins]);
  });

  test("reports the local snapshot as published if the log is being truncated", () => {
    const compaction = after(
      begun(),
      (one) => one.written(),
      (one) => one.sync(),
    );
    compaction.publish(100);
    expect(compaction.install(500)).toEqual(["finished published"]);
    expect(compaction.state).toBe("idle");
    expect(compaction.cut()).toEqual([]);
  });

  test("makes it the latest snapshot while idle", () => {
    const compaction = start();
    compaction.apply(99, 900);
    expect(compaction.install(300)).toEqual([]);
    expect(compaction.request()).toEqual(["finished nothingNew"]);
    expect(compaction.apply(301, 1_924)).toEqual([]);
    expect(compaction.apply(302, 1_925)).toEqual([...begins]);
  });
});

describe("snapshots on a full disk", () => {
  test.each(inProgress)(
    "%s: it is abandoned, and not tried again before an interval is over",
    (_, begin) => {
      const compaction = begin();
      expect(compaction.lackRoom()).toEqual(["abandonSnapshot", "finished noRoom"]);
      expect(compaction.state).toBe("resting");
      expect(compaction.apply(1_000, 1_000_000)).toEqual([]);
      expect(compaction.elapse(59_999)).toEqual([]);
      expect(compaction.elapse(1)).toEqual([...begins]);
    },
  );

  test("wait for the minimum retry delay even if the interval is shorter", () => {
    const compaction = start({ intervalMs: 100 });
    compaction.apply(1);
    compaction.request();
    compaction.lackRoom();
    expect(compaction.elapse(NO_SPACE_DELAY_MS_MIN - 1)).toEqual([]);
    expect(compaction.elapse(1)).toEqual([...begins]);
  });

  test("stop waiting only on a client request or an installed snapshot", () => {
    const requested = after(begun(), (one) => one.lackRoom());
    expect(requested.request()).toEqual([...begins]);
    const installed = after(begun(), (one) => one.lackRoom());
    expect(installed.install(500)).toEqual([]);
    expect(installed.state).toBe("idle");
    const again = after(
      begun(),
      (one) => one.lackRoom(),
      (one) => one.install(100),
    );
    expect(again.request()).toEqual(["finished nothingNew"]);
  });
});

describe("the idle snapshot machine", () => {
  test("ignores late progress events", () => {
    const compaction = start();
    for (const late of [compaction.written(), compaction.sync(), compaction.publish(9)]) {
      expect(late).toEqual([]);
    }
    expect([...compaction.cut(), ...compaction.lackRoom()]).toEqual([]);
    expect(compaction.state).toBe("idle");
  });

  test("rejects a rank outside the cluster size", () => {
    const errors: unknown[] = [];
    const actor = createActor(snapshotterMachine, {
      id: "compaction",
      input: { ...settings, phase: { rank: 3, of: 3 } },
    });
    actor.subscribe({ error: (error) => errors.push(error) });
    actor.start();
    expect(String(errors[0])).toContain("the rank must be less than the number of nodes");
  });
});
