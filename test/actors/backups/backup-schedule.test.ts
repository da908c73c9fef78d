/** The exact timing of scheduled backups, their retries and metrics, with a scripted target. */
import { expect, test } from "bun:test";
import { findAllBackups, findExpired, nextBackup } from "../../../src/actors/backups/backup-names";
import { DELETE_FAILURES_MAX } from "../../../src/actors/backups/backup-pruner";
import { BACKUP_STALL_MS, BackupScheduler } from "../../../src/actors/backups/backup-scheduler";
import { DamagedUploadError } from "../../../src/actors/backups/backup-target";
import { noLeader } from "../../../src/model/errors";
import { FakeClock } from "../../support/fake-clock";
import { recordingLogger } from "../../support/recording-logger";

const CHECK_MS = 250;
const never = () => new Promise(() => {});

/** A leader that has just started. A backup has three chunks of 5 bytes. */
function scheduling(intervalMs = 10_000) {
  const clock = new FakeClock();
  const { logger, take } = recordingLogger();
  const state = { listedAtMs: [], names: [], openCount: 0, error: null, onChunk: () => {} };
  const facts = [];
  const target = {
    async list() {
      state.listedAtMs.push(clock.nowMs());
      if (state.error) throw state.error;
      return [...state.names];
    },
    async upload(name: string, chunks: AsyncIterable<Uint8Array>) {
      for await (const _ of chunks) await state.onChunk();
      state.names.push(name);
      state.onStored?.();
    },
    async remove(name: string) {
      await state.onRemove?.(name);
      state.names.splice(state.names.indexOf(name), 1);
    },
  };
  const raft = { isServing: true, configuration: { voters: [], learners: [] } };
  const projection = { revision: 1, access: { index: 3 }, isRestoring: false };
  const source = {
    open(_, __, done) {
      state.openCount++;
      const chunks = Array(3).fill(new Uint8Array(5)).values();
      const { access, revision } = projection;
      done({ revision, lastIndex: access.index, chunks, release: () => state.openCount-- });
    },
  };
  const scheduler = new BackupScheduler({
    ...{ clock, raft, projection, source, view: { clusterId: "c" } },
    schedule: { target, intervalMs, keep: 2, keepDays: 0 },
    logger: (level, message, { bytes } = {}) => logger(level, message, facts.push(bytes)),
  });
  scheduler.start();
  /** Advances the clock one check at a time, and lets the promises of each settle. */
  const runUntil = async (untilMs: number) => {
    while (clock.nowMs() < untilMs) {
      clock.advance(CHECK_MS);
      for (let turn = 0; turn < 80; turn++) await clock.settle();
    }
  };
  const metric = (name: string) =>
    scheduler.metrics().find((one) => one.name === `balsa_backup_${name}`)?.samples[0].value;
  return { clock, facts, metric, projection, raft, runUntil, scheduler, source, state, take };
}

test("a backup follows a change of keys or accounts, at most once in an interval", async () => {
  const { facts, metric, projection, runUntil, state, take } = scheduling();
  await runUntil(15_000);
  expect([take(), facts]).toEqual([["info: stored a backup"], [15]]);
  expect(metric("age_seconds")).toBe(0);
  projection.access.index++;
  await runUntil(20_000);
  expect(metric("age_seconds")).toBe(5);
  await runUntil(20_250);
  projection.revision++;
  await runUntil(31_000);
  expect(state.names).toEqual([
    "balsa-c-01-000002-19700101T000020Z-r1-i4.backup",
    "balsa-c-01-000003-19700101T000030Z-r2-i4.backup",
  ]);
  expect([...new Set(state.listedAtMs)]).toEqual([250, 10_250, 20_250, 30_250]);
  expect([metric("last_success_timestamp_seconds"), state.openCount]).toEqual([30, 0]);
});

test("a new leader lists the target at once, and waits for the rest of the interval", async () => {
  const { metric, projection, raft, runUntil, state } = scheduling();
  await runUntil(1000);
  raft.isServing = false;
  projection.revision++;
  await runUntil(3000);
  expect(metric("age_seconds")).toBeUndefined();
  raft.isServing = true;
  await runUntil(10_000);
  expect([...new Set(state.listedAtMs)]).toEqual([250, 3250, 10_000]);
  expect([state.names.length, state.openCount]).toEqual([2, 0]);
});

test("the delay after a failure doubles up to the interval, and a success resets it", async () => {
  const { metric, runUntil, state, take } = scheduling(30_000);
  state.error = new Error("no bucket");
  await runUntil(60_000);
  expect(take()).toEqual(Array(4).fill("error: a scheduled backup failed: no bucket"));
  expect([metric("failures_total"), metric("age_seconds")]).toEqual([4, 59]);
  state.error = null;
  await runUntil(70_000);
  state.error = new Error("no bucket");
  await runUntil(101_000);
  const seconds = [...new Set(state.listedAtMs)].map((atMs) => (atMs - CHECK_MS) / 1000);
  expect(seconds).toEqual([0, 5, 15, 35, 65, 95, 100]);
});

test("the loss of the quorum is not a failure, and a restore delays the first run", async () => {
  const { metric, projection, runUntil, source, state } = scheduling();
  projection.isRestoring = true;
  source.open = (_, __, done) => done(noLeader("lost"));
  await runUntil(1000);
  projection.isRestoring = false;
  await runUntil(7000);
  expect([state.listedAtMs, metric("failures_total")]).toEqual([[1250, 6250], 0]);
});

test("a slow upload logs its progress, and fails only when it stalls", async () => {
  const { clock, facts, runUntil, state, take } = scheduling(10 ** 7);
  const delaysMs = [10_000, 9000, null];
  state.onChunk = () => {
    const delayMs = delaysMs.shift();
    return delayMs ? new Promise((resolve) => clock.setTimeout(resolve, delayMs)) : never();
  };
  await runUntil(19_000 + BACKUP_STALL_MS);
  expect([take(), facts]).toEqual([["info: a backup is being uploaded"], [5]]);
  await runUntil(19_250 + BACKUP_STALL_MS);
  expect(take()).toEqual([expect.stringContaining("the target has not responded for 120 s")]);
  expect(state.openCount).toBe(0);
});

test("an upload that outlasts two intervals and a minute is a problem", async () => {
  const { runUntil, scheduler, state } = scheduling();
  state.onChunk = never;
  await runUntil(60_000);
  expect(scheduler.problem()).toBeNull();
  await runUntil(61_000);
  expect(scheduler.problem()).toContain("changes have had no backup");
});

test("a stop ends the upload and leaves no timer", async () => {
  const { clock, runUntil, scheduler, state, take } = scheduling();
  state.onChunk = () => scheduler.stop();
  await runUntil(1000);
  expect(take()).toEqual([expect.stringContaining("this node is shutting down")]);
  expect([state.names, state.openCount, clock.pending]).toEqual([[], 0, 0]);
});

test("an unlisted backup is not repeated by the retries within its interval", async () => {
  const { runUntil, scheduler, state } = scheduling(60_000);
  const hidden = [];
  state.names.push = (name) => hidden.push(name);
  await runUntil(60_000);
  expect([hidden.length, new Set(state.listedAtMs).size]).toEqual([1, 4]);
  expect(scheduler.problem()).toContain(`${hidden[0]} was stored but is not listed`);
});

const sequencesOf = (names: readonly string[]) => names.map((name) => Number(name.split("-")[3]));

test.each([
  ["is no failure if another node's has every change", "01-000001-19700101T000001Z-r2-i3", 0],
  ["is a failure if the other lacks a change", "01-000001-19700101T000001Z-r1-i3", 1],
  ["is a failure if the other is of another series", "02-000001-19700101T000001Z-r2-i3", 1],
])("a backup that is deleted before its listing %s", async (_, other, failures) => {
  const { metric, projection, runUntil, state } = scheduling();
  projection.revision = 2;
  state.onStored = () => state.names.splice(0, 1, `balsa-c-${other}.backup`);
  await runUntil(1000);
  expect(metric("failures_total")).toBe(failures);
});

test("an unlisted backup stops being a problem once another has its changes", async () => {
  const { metric, runUntil, scheduler, state } = scheduling(60_000);
  state.onStored = () => state.names.pop();
  await runUntil(1000);
  expect(scheduler.problem()).toContain("was stored but is not listed");
  state.names.push("balsa-c-01-000001-19700101T000001Z-r1-i3.backup");
  await runUntil(10_000);
  expect([scheduler.problem(), metric("failures_total")]).toEqual([null, 1]);
});

const refusing = (isLocked: (sequence: number) => boolean) => (name: string) => {
  if (isLocked(sequencesOf([name])[0])) throw new Error("it is locked");
};
/** Backups of an earlier leader, whose state has changed since. */
const earlierBackups = (count: number) =>
  Array.from({ length: count }, (_, at) => {
    const sequence = String(at + 1).padStart(6, "0");
    return `balsa-c-01-${sequence}-19700101T000000Z-r0-i0.backup`;
  });

test("a refused delete fails nothing else, and an idle leader repeats it", async () => {
  const { metric, runUntil, scheduler, state, take } = scheduling();
  state.names.push(...earlierBackups(6));
  state.onRemove = refusing((sequence) => sequence % 2 === 1);
  await runUntil(11_000);
  expect(sequencesOf(state.names)).toEqual([1, 3, 5, 6, 7]);
  expect(scheduler.problem()).toMatch(/^3 old backups cannot be deleted.*: it is locked$/);
  expect(take()).toEqual(["info: stored a backup", `warn: ${scheduler.problem()}`]);
  expect(metric("failures_total")).toBe(1);
  state.onRemove = null;
  await runUntil(21_000);
  expect([sequencesOf(state.names), scheduler.problem(), state.openCount]).toEqual([
    [6, 7],
    null,
    0,
  ]);
});

test("retention limits the failures of a pass, and the next continues after them", async () => {
  const { runUntil, state } = scheduling();
  const locked = DELETE_FAILURES_MAX + 20;
  state.names.push(...earlierBackups(locked + 10));
  state.onRemove = refusing((sequence) => sequence <= locked);
  await runUntil(19_000);
  expect(state.names).toHaveLength(locked + 11);
  await runUntil(29_000);
  expect(state.names).toHaveLength(locked + 2);
});

test("a delete that hangs does not stop the others for good", async () => {
  const { runUntil, state } = scheduling();
  state.names.push(...earlierBackups(4));
  state.onRemove = (name) => (name.includes("-000001-") ? never() : null);
  await runUntil(12_000 + BACKUP_STALL_MS);
  expect(sequencesOf(state.names)).toEqual([1, 4, 5]);
});

test("deletes that time out do not delay the next backup for long", async () => {
  const { clock, projection, runUntil, state } = scheduling();
  state.names.push(...earlierBackups(20));
  const timeOut = (_, reject) => clock.setTimeout(() => reject(new Error("timed out")), 20_000);
  state.onRemove = () => new Promise(timeOut);
  await runUntil(11_000);
  projection.revision++;
  await runUntil(55_000);
  expect(state.names).toHaveLength(22);
});

test("a repeated retention does not count the files of failed uploads", async () => {
  const { runUntil, state } = scheduling();
  state.names.push(...earlierBackups(3));
  state.onRemove = refusing(() => true);
  await runUntil(11_000);
  const good = state.names.at(-1);
  state.names.push(...["000005", "000006"].map((sequence) => good.replace("000004", sequence)));
  state.onRemove = null;
  await runUntil(31_000);
  expect(sequencesOf(state.names)).toEqual([3, 4, 5, 6]);
});

test("the file of a failed upload is never the last backup, and displaces no other", async () => {
  const { projection, runUntil, scheduler, state } = scheduling();
  await runUntil(1000);
  projection.revision++;
  state.onStored = () => {
    throw new Error("the bucket has stored 5 of 15 bytes");
  };
  await runUntil(26_000);
  expect(scheduler.lastBackup()).toMatchObject({ revision: 1, isCurrent: false });
  state.onStored = null;
  await runUntil(36_000);
  expect(scheduler.lastBackup()).toMatchObject({ revision: 2, isCurrent: true });
  expect(sequencesOf(state.names)).toEqual([1, 2, 3, 4, 5]);
  projection.revision++;
  await runUntil(46_000);
  expect(sequencesOf(state.names)).toEqual([5, 6]);
});

test("a follower stores a change that has no backup after two intervals", async () => {
  const { projection, raft, runUntil, state } = scheduling();
  await runUntil(1000);
  raft.isServing = false;
  await runUntil(30_000);
  expect(new Set(state.listedAtMs).size).toBe(1);
  projection.access.index++;
  await runUntil(50_000);
  expect(sequencesOf(state.names)).toEqual([1]);
  await runUntil(50_250);
  projection.revision++;
  await runUntil(70_500);
  expect([sequencesOf(state.names), state.openCount]).toEqual([[2, 3], 0]);
});

test("a follower leaves later changes to the leader, and counts its own failures", async () => {
  const { metric, projection, raft, runUntil, state, take } = scheduling();
  raft.isServing = false;
  await runUntil(1000);
  state.names.push("balsa-c-01-000001-19700101T000000Z-r1-i3.backup");
  projection.revision++;
  await runUntil(30_000);
  expect([state.names.length, state.listedAtMs, take()]).toEqual([1, [20_250], []]);
  state.error = new Error("no bucket");
  await runUntil(50_000);
  expect(take()).toEqual(["error: a scheduled backup failed: no bucket"]);
  expect(metric("failures_total")).toBe(1);
});

test("a follower reports its failure until a later check succeeds", async () => {
  const { raft, runUntil, scheduler, state } = scheduling();
  raft.isServing = false;
  state.onChunk = () => Promise.reject(new Error("read-only"));
  await runUntil(30_000);
  expect(scheduler.problem()).toBe("scheduled backups are failing on this follower: read-only");
  state.names.push("balsa-c-01-000001-19700101T000030Z-r1-i3.backup");
  await runUntil(41_000);
  expect(scheduler.problem()).toBeNull();
});

test.each([
  ["a leader", "the same state", true, "r1-i3", 0],
  ["a follower", "a later state", false, "r2-i4", 0],
  ["a follower", "an earlier state", false, "r0-i2", 1],
])("%s loses its upload while a peer stores %s", async (_, __, isServing, position, failures) => {
  const { metric, raft, runUntil, scheduler, state } = scheduling();
  raft.isServing = isServing;
  state.onChunk = () => {
    state.names.push(`balsa-c-01-000002-19700101T000000Z-${position}.backup`);
    throw new Error("the partial file is gone");
  };
  await runUntil(21_000);
  expect([state.names.length, metric("failures_total")]).toEqual([1, failures]);
  expect(scheduler.problem() !== null).toBe(failures > 0);
});

test.each([
  ["an idle leader", true],
  ["a former leader", false],
])("%s keeps trying to delete a damaged upload", async (_, isServing) => {
  const { raft, runUntil, state, take } = scheduling();
  state.onRemove = refusing(() => true);
  state.onStored = () => {
    state.onStored = null;
    throw new DamagedUploadError("the bucket has stored 5 of 15 bytes");
  };
  await runUntil(1000);
  raft.isServing = isServing;
  await runUntil(30_000);
  expect(sequencesOf(state.names)).toEqual([1, 2]);
  expect(take()).toContain("warn: a damaged backup cannot be deleted: it is locked");
  state.onRemove = null;
  await runUntil(45_000);
  expect(sequencesOf(state.names)).toEqual([2]);
});

/** Stores a backup at each of these hours. Returns the hours of the retained ones, oldest first. */
function retainedHours(hours: readonly number[]) {
  let backups = [];
  for (const [at, hour] of hours.entries()) {
    const position = { revision: at, lastIndex: at };
    const stored = nextBackup("balsa-c-", backups.at(-1) ?? null, position, hour * 3_600_000);
    const names = [...backups, stored].map(({ name }) => name);
    const expired = findExpired(names, stored, { keep: 2, keepDays: 3 });
    backups = [...backups, stored].filter(({ name }) => !expired.includes(name));
  }
  return backups.map(({ wallMs }) => wallMs / 3_600_000);
}

test("retention keeps the first backup of each of the last days that have one", () => {
  const hourly = Array.from({ length: 110 }, (_, hour) => hour);
  expect(retainedHours(hourly)).toEqual([48, 72, 96, 108, 109]);
  expect(retainedHours([...hourly, 9000, 9001, 9002, 9003])).toEqual([72, 96, 9000, 9002, 9003]);
});

test("a failed upload never becomes the backup that is kept for its day", () => {
  const backups = [];
  for (const [at, hour] of [1, 2, 3, 25].entries()) {
    const position = { revision: at, lastIndex: at };
    backups.push(nextBackup("balsa-c-", backups.at(-1) ?? null, position, hour * 3_600_000));
  }
  const names = backups.map(({ name }) => name);
  const [failed, , third] = names;
  const expired = findExpired(names, backups.at(-1), { keep: 1, keepDays: 2 }, [failed]);
  expect(expired).toEqual([third, failed]);
});

const DRILL = "balsa-drill-01-000001-19700101T000005Z-r90-i90.backup";

test("an idle cluster reveals another one within a minute, with a single backup", async () => {
  const { metric, runUntil, scheduler, state, take } = scheduling(3_600_000);
  await runUntil(5000);
  state.names.push(DRILL);
  await runUntil(61_000);
  expect(scheduler.problem()).toContain("another cluster, drill");
  await runUntil(122_000);
  expect(state.names).toHaveLength(3);
  expect(take().filter((line) => line.startsWith("warn"))).toHaveLength(1);
  state.error = new Error("no bucket");
  await runUntil(183_000);
  state.error = null;
  state.names = state.names.filter((name) => name !== DRILL);
  await runUntil(244_000);
  expect([scheduler.problem(), metric("failures_total")]).toEqual([null, 0]);
});

test("a cluster that follows another reports nothing and spares no backup", async () => {
  const { projection, raft, runUntil, scheduler, state } = scheduling(1000);
  state.names.push(DRILL);
  for (let second = 1; second < 12; second++) {
    raft.isServing = second > 5;
    projection.revision++;
    await runUntil(second * 1000);
  }
  expect([scheduler.problem(), state.names.length, state.names[0]]).toEqual([null, 3, DRILL]);
});

const AHEAD = "balsa-drill-01-000001-19700101T010000Z-r90-i90.backup";

test("an idle cluster reveals another one whose clock is an hour ahead", async () => {
  const { runUntil, scheduler, state } = scheduling(3_600_000);
  await runUntil(5000);
  state.names.push(AHEAD);
  await runUntil(122_000);
  expect(scheduler.problem()).toContain("another cluster, drill");
  expect(state.names).toHaveLength(3);
});

test("a cluster follows one whose clock was ahead, and its metrics use its own", async () => {
  const { metric, projection, runUntil, scheduler, state } = scheduling();
  state.names.push(AHEAD);
  await runUntil(5000);
  projection.revision++;
  await runUntil(15_000);
  projection.revision++;
  await runUntil(20_000);
  expect(findAllBackups(state.names).map(({ cluster }) => cluster)).toEqual(["c", "c", "drill"]);
  expect(scheduler.problem()).toBeNull();
  expect([metric("age_seconds"), metric("last_success_timestamp_seconds")]).toEqual([5, 10.25]);
});

test("a cluster follows one whose last backup is from the same second", async () => {
  const { runUntil, scheduler, state } = scheduling();
  state.names.push("balsa-old-01-000001-19700101T000000Z-r90-i90.backup");
  await runUntil(750);
  expect(findAllBackups(state.names).map(({ cluster }) => cluster)).toEqual(["c", "old"]);
  expect(scheduler.problem()).toBeNull();
});

test("two nodes that back up the same state at once do not delete each other's file", () => {
  const backups = ["a", "b"].map((writer) =>
    nextBackup("balsa-c-", null, { revision: 5, lastIndex: 5 }, 0, writer),
  );
  const [a, b] = backups.map(({ name }) => name);
  const retention = { keep: 1, keepDays: 0 };
  expect(findExpired([a, b], backups[0], retention)).toEqual([b]);
  expect(findExpired([b, a], backups[1], retention)).toEqual([b]);
});

test("a state behind the newest backup starts a series, which leaves the others alone", () => {
  const after = (newest, revision: number, lastIndex: number) =>
    nextBackup("balsa-c-", newest, { revision, lastIndex }, 0);
  const first = after(null, 5, 5);
  const [second, ...restarts] = [after(first, 5, 5), after(first, 4, 6), after(first, 6, 4)];
  const orders = [first, second, ...restarts].map(
    ({ sequence, series }) => `${series}.${sequence}`,
  );
  expect(orders).toEqual(["1.1", "1.2", "2.1", "2.1"]);
  const partials = [second, after(second, 5, 5), restarts[0]].map(
    ({ name }) => `${name}.x.partial`,
  );
  const names = [first.name, second.name, restarts[0].name, ...partials, "balsa-c-notes"];
  expect(findExpired(names, second, { keep: 1, keepDays: 0 })).toEqual([first.name, partials[0]]);
});
