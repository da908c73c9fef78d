import { expect, test } from "bun:test";
import { JsonText } from "../../../../src/base/json/parts";
import type { QueueStatus } from "../../../../src/client";
import type { JobRow } from "../../../../src/client/overview/job-rows";
import { jobColumns, jobFacts, stateTitle } from "../../../../src/ui/dashboard/view/jobs";
import { formatValue } from "../../../../src/ui/dashboard/view/values";

const NOW_MS = 1_000_000;
const JOB = { id: "a", revision: 1, attempts: 2 };

function cells(job: JobRow) {
  const { numbers, texts } = jobColumns(job.state);
  return [...numbers, ...texts].map(({ format }) => format(job, NOW_MS));
}

const STATUS: QueueStatus = {
  name: "mail",
  counts: { ready: 200_000, delayed: 0, active: 0, dead: 0 },
  isPaused: true,
  waitingSinceMs: null,
  workers: [],
};

test("a delayed job shows when it is due, or since when", () => {
  const job = { ...JOB, state: "delayed", priority: 3 } as const;
  expect(cells({ ...job, dueAtMs: NOW_MS + 30_000 })).toEqual(["2", "3", "in 30 s", ""]);
  expect(cells({ ...job, dueAtMs: NOW_MS - 30_000 })).toEqual(["2", "3", "30 s ago", ""]);
});

test("an age is not negative if the worker's clock is ahead", () => {
  expect(cells({ ...JOB, state: "ready", readyAtMs: NOW_MS + 5_000 })[2]).toBe("0 ms ago");
});

test("an active job shows only what its worker has reported", () => {
  const job = { ...JOB, state: "active" } as const;
  expect(cells(job)).toEqual(["2", "", "", "", ""]);
  const report = { host: "web\u202e", pid: 7, progress: 0, startedAtMs: NOW_MS - 20_000 };
  expect(cells({ ...job, ...report })).toEqual(["2", "20 s ago", "web\\u202e, pid 7", "0", ""]);
});

test("an error takes one short line", () => {
  const errorCell = (error: string) => cells({ ...JOB, state: "dead", error }).at(-1);
  expect(errorCell("a\nb")).toBe("a\\nb");
  expect(errorCell("")).toBe("(no message)");
  expect(errorCell("x".repeat(1_000))).toHaveLength(80);
});

test("the facts of a job omit what is unknown", () => {
  const retrying = { ...JOB, state: "delayed", dueAtMs: NOW_MS + 30_000 } as const;
  expect(Object.fromEntries(jobFacts(retrying, NOW_MS))).toEqual({
    State: "retrying",
    Attempts: "2",
    Priority: "0",
    Due: "in 30 s",
  });
  const completed = { ...JOB, state: "completed", completedAtMs: NOW_MS - 30_000 } as const;
  expect(jobFacts(completed, NOW_MS).at(-1)).toEqual(["Completed", "30 s ago"]);
});

test("a state shows its count if it has one", () => {
  expect(stateTitle("ready", STATUS)).toBe("Ready 200,000");
  expect(stateTitle("retrying", STATUS)).toBe("Retrying");
  expect(stateTitle("ready", undefined)).toBe("Ready");
});

test("a whole value keeps its digits, and shows bytes and invisible characters", () => {
  expect(formatValue(new JsonText("[9007199254740993]"))).toBe("[\n  9007199254740993\n]");
  expect(formatValue(new Uint8Array([0, 171]))).toBe("00 ab");
  expect(formatValue("a\u202e")).toBe('"a\\u202e"');
  expect(formatValue(null)).toBe("null");
});

test("says that an HTTP worker or a dead one holds a job", () => {
  const job = { ...JOB, state: "active" } as const;
  expect(cells({ ...job, expiresInMs: 40_000 })).toContain("over HTTP, 40 s left");
  expect(cells({ ...job, isOrphaned: true })).toContain("lost; the job waits for another worker");
});
