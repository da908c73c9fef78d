/** The approximate times of revisions, across restarts, outages and snapshots. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  REVISION_SPANS_MAX,
  RevisionTimes,
  type RevisionTimesOptions,
} from "../../../src/actors/state/revision-times";
import { logIndex, revision, term } from "../../../src/model/types";
import { DataDirectory } from "../../../src/platform/files";
import { simulate } from "../../../src/simulation/cluster/simulation";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import {
  REVISION_TIMES_FILE,
  RevisionTimesFile,
} from "../../../src/store/directory/revision-times-file";
import { inspect } from "../../support/inspect";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "balsa-times-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Starts the module with `entries` recovered entries. Its timer never fires. */
function start(entries = 0) {
  const now = { estimateMs: 0, wallMs: 0, steadySinceMs: 0, stepMsMax: 500 };
  const projection = { revision: revision(0), compactedRevision: revision(0) };
  const times = new RevisionTimes({
    clock: { wallMs: () => now.wallMs, setTimeout: () => 0, clearTimeout() {} },
    raft: { context: { currentTerm: 1, log: { lastIndex: entries, lastTerm: 1 } } },
    logger: (_: string, message: string) => expect.unreachable(message),
    projection,
    time: now,
    file: new RevisionTimesFile(new DataDirectory(folder)),
  } as unknown as RevisionTimesOptions);
  times.start();
  const apply = (at: number, timeMs: number, wallMs: number) => {
    Object.assign(now, { estimateMs: timeMs, wallMs });
    projection.revision = revision(at);
    times.onEntryApplied({ index: logIndex(at), term: term(1), timeMs });
  };
  return { apply, times, of: (...all: number[]) => all.map((at) => times.wallMsOf(revision(at))) };
}

test("survives a crash, and dates replayed entries by the time before it", () => {
  const before = start();
  before.apply(1, 100, 50_100);
  before.apply(2, 5000, 55_000);
  before.apply(3, 5200, 55_200);
  const after = start(3);
  for (const [at, timeMs] of [100, 5000, 5200].entries()) after.apply(at + 1, timeMs, 900_000);
  after.apply(4, 5300, 901_000);
  expect(after.of(1, 2, 3, 4, 5)).toEqual([50_100, 55_000, 55_000, 901_000, null]);
});

test("a crash loses no time of a span, however far apart its writes are", () => {
  const before = start();
  for (const [at, timeMs] of [100, 750].entries()) before.apply(at + 1, timeMs, 50_000 + timeMs);
  const after = start(2);
  for (const [at, timeMs] of [100, 750].entries()) after.apply(at + 1, timeMs, 900_000);
  expect(after.of(1, 2)).toEqual([50_100, 50_100]);
});

test("dates an entry without a revision, unless an outage may precede it", () => {
  const before = start();
  before.apply(1, 100, 50_100);
  before.apply(2, 5000, 55_000);
  const { apply, times } = start(4);
  apply(5, 9000, 909_000);
  const timeOf = (index: number, timeMs: number, termStartMs = 0) =>
    times.wallMsOfEntry({ index: logIndex(index), term: term(1), timeMs }, () => termStartMs);
  expect([timeOf(2, 3000), timeOf(3, 5200)]).toEqual([53_000, 55_200]);
  expect([timeOf(3, 5200, 5100), timeOf(4, 8000)]).toEqual([null, null]);
  // This entry follows another outage, and leaves the revision as it is.
  apply(5, 9100, 2_000_000);
  expect(timeOf(5, 9100)).toBe(2_000_000);
});

test("keeps the records before a damaged one", () => {
  const before = start();
  for (const at of [1, 2, 3]) before.apply(at, at * 2000, at * 2000);
  const path = join(folder, REVISION_TIMES_FILE);
  truncateSync(path, statSync(path).size - 3);
  expect(start(3).of(1, 2, 3)).toEqual([2000, 4000, null]);
});

test("discards the times of an earlier cluster in the same directory", () => {
  start().apply(1, 100, 100);
  const { apply, of } = start();
  apply(1, 100, 900_000);
  expect(of(1)).toEqual([900_000]);
});

test("has no time for entries from before its first start, or from a snapshot", () => {
  const { apply, of, times } = start(1);
  apply(1, 100, 900_000);
  times.onInstalled(null, { revision: revision(5) });
  apply(5, 200, 900_000);
  apply(6, 300, 900_100);
  expect(of(1, 4, 5, 6)).toEqual([null, null, null, 900_100]);
});

test("bounds its file by making old times less precise", () => {
  const { apply } = start();
  const last = REVISION_SPANS_MAX + 10;
  for (let at = 1; at <= last; at++) apply(at, at * 1000, at * 1000);
  expect(start(last).of(1, 2, 3, last)).toEqual([1000, 1000, 3000, last * 1000]);
  expect(statSync(join(folder, REVISION_TIMES_FILE)).size).toBeLessThan(40 * REVISION_SPANS_MAX);
});

test("dates revisions from a snapshot by the next entry, which is never too early", () => {
  const { apply, times } = start();
  times.onInstalled(null, { revision: revision(5) });
  expect(times.revisionWrittenBy(1e9)).toBe(0);
  apply(5, 7000, 7000);
  expect([6999, 7000].map((ms) => times.revisionWrittenBy(ms))).toEqual([0, 5]);
});

test("dates the revisions of a new log afresh if the file has times for them", () => {
  const before = start();
  for (const at of [1, 2, 3]) before.apply(at, at * 2000, at * 2000);
  const { apply, of, times } = start(1);
  apply(1, 2000, 900_000);
  expect(times.revisionWrittenBy(8000)).toBe(1);
  apply(2, 9000, 900_000);
  expect([8000, 9000].map((ms) => times.revisionWrittenBy(ms))).toEqual([1, 2]);
  expect([of(1, 2, 3), start(2).of(1, 2, 3)]).toEqual(Array(2).fill([2000, 900_000, null]));
});

test.each([1, 2, 3, 4, 5])("replaces the times after revision %d, also within a span", (kept) => {
  const timesMs = [2000, 2100, 2200, 6000, 6100, 6200];
  const revisions = [1, 2, 3, 4, 5, 6];
  const before = start();
  for (const at of revisions) before.apply(at, timesMs[at - 1], timesMs[at - 1]);
  before.times.stop();
  const { apply, of } = start(kept);
  apply(kept + 1, 9000, 900_000);
  const expected = [
    ...before.of(...revisions).slice(0, kept),
    900_000,
    ...Array(5 - kept).fill(null),
  ];
  expect([of(...revisions), start(kept + 1).of(...revisions)]).toEqual([expected, expected]);
});

test("never reports a revision before its time, whatever the wall clock does", () => {
  const random = new Seeded("wall clock");
  let node = start();
  const timesMs = [0];
  let wallMs = 0;
  for (let at = 1; at <= 2 * REVISION_SPANS_MAX; at++) {
    const stepMs = random.whole(1, 5000);
    timesMs.push(timesMs[at - 1] + stepMs);
    // The wall clock runs, stands still or jumps.
    wallMs += [stepMs, stepMs, 0, random.whole(-1e7, 1e7)][random.whole(0, 3)];
    if (at === REVISION_SPANS_MAX) node = start(at - 1);
    node.apply(at, timesMs[at], wallMs);
    if (at % 16 !== 0) continue;
    const current = random.whole(1, at);
    expect(node.times.revisionWrittenBy(timesMs[current] - 1)).toBeLessThan(current);
    expect(node.times.revisionWrittenBy(timesMs[at])).toBe(at);
  }
});

test("a follower that catches up reports when a write happened, also after an outage", () => {
  const kit = simulate({ seed: 1, nodes: 3 });
  kit.set("key", "first").wait();
  for (const node of kit.nodes) kit.kill(node);
  kit.run(3_600_000);
  for (const id of [1, 2]) kit.boot(id);
  kit.leader();
  const written = kit.set("key", "second").wait();
  const writtenAtMs = kit.leader().wallMs;
  kit.run(4000);
  kit.boot(3);
  kit.until(() => kit.textAt(3, "key") === "second");
  const wallMs = inspect(kit.node(3))?.revisionTimes.wallMsOf(written.revision);
  expect(Math.abs((wallMs ?? 0) - writtenAtMs)).toBeLessThan(500);
});

test("writes the file only if there is something new", () => {
  const { apply, times } = start();
  apply(1, 100, 50_100);
  times.stop();
  const writes = ["update", "replace"].map((name) => spyOn(RevisionTimesFile.prototype, name));
  times.stop();
  const counts = writes.map(({ mock }) => mock.calls.length);
  for (const write of writes) write.mockRestore();
  expect(counts).toEqual([0, 0]);
});

const OUTAGES = {
  "a restart of the others": (kit, [leader, other]) => {
    for (const node of [leader, other]) kit.kill(node);
    kit.run(60_000);
    for (const node of [leader, other]) kit.boot(node);
  },
  "a freeze of the leader": (kit, [leader]) => {
    kit.pause(leader);
    kit.run(60_000);
    kit.resume(leader);
  },
  "a freeze of the others": (kit, nodes) => {
    for (const node of nodes) kit.pause(node);
    kit.run(60_000);
    for (const node of nodes) kit.resume(node);
  },
};

test.each(Object.keys(OUTAGES).flatMap((name) => ["kill", "pause"].map((how) => [how, name])))(
  "after a %s and %s, a follower's times are true or unknown",
  (how, outage) => {
    const compaction = { snapshotIntervalMs: 3_600_000, snapshotEntries: 1_000 };
    const kit = simulate({ seed: 1, nodes: 3, compaction });
    const leader = kit.leader();
    const [away, other] = kit.nodes.filter((node) => node !== leader);
    kit.set("key", "first").wait();
    kit.run(3_000);
    kit[how](away);
    const write = (text) => {
      const { revision } = kit.set("key", text, { via: kit.leader() }).wait();
      const wallMs = kit.leader().wallMs;
      kit.run(3_000);
      return { revision, wallMs };
    };
    const writes = [write("a"), write("b")];
    OUTAGES[outage](kit, [leader, other]);
    kit.run(3_000);
    writes.push(write("c"));
    kit[how === "kill" ? "boot" : "resume"](away);
    kit.until(() => kit.textAt(away, "key") === "c");
    kit.run(2_000);
    const errors = writes.map(({ revision, wallMs }) => {
      const shownMs = inspect(away).revisionTimes.wallMsOf(revision);
      return shownMs === null ? null : Math.abs(shownMs - wallMs);
    });
    expect(errors.filter((ms) => ms > 1_000)).toEqual([]);
    // The messages that have waited for a frozen node do not show their age.
    if (how === "kill") expect(errors[2]).not.toBeNull();
  },
);
