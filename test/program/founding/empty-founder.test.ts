/** When an empty founder with `--id` waits, and what ends the wait. */
import { expect, test } from "bun:test";
import { awaitSafeFounding } from "../../../src/program/founding/empty-founder";
import { recordingLogger } from "../../support/recording-logger";

const FOUND = { kind: "found", cluster: "old", takenAt: "noon", location: "/b", restores: "other" };
const UNLISTABLE = { kind: "unlistable", reason: "no response" };
const member = (fields = {}) => ({ kind: "member", clusterId: "own", hasData: true, ...fields });
const ROUNDS = 3;

/** Applies `change` after some rounds of waiting. Returns what the founder has reported. */
async function found(start: object, change: object = { isMounted: true }) {
  const world = { listing: FOUND, replies: [null, null], isMounted: false, ...start };
  const { logger, take } = recordingLogger();
  const reasons: string[] = [];
  await awaitSafeFounding({
    ...{ clusterId: "own", restoreFile: null, mustRestore: false, logger, ...start },
    hasData: () => world.isMounted,
    listBackups: async () => world.listing,
    queryOtherFounders: async () => world.replies,
    onWaiting: async (reason) => void reasons.push(reason),
    async pause() {
      if (reasons.length > ROUNDS) throw new Error("it still waits");
      if (reasons.length === ROUNDS) Object.assign(world, change);
    },
  });
  return { reasons, logged: take() };
}

test.each([
  ["there are no backups, although no peer responds", { listing: null }],
  ["it restores the latest backup", { listing: { ...FOUND, restores: "latest_file" } }],
  ["`balsa restore` names an older one", { restoreFile: "older", mustRestore: true }],
  ["its cluster runs", { replies: [null, member()] }],
  ["its cluster runs, and S3 is down", { listing: UNLISTABLE, replies: [member()] }],
  ["the others have restored", { restoreFile: "f", replies: [member({ clusterId: "new" })] }],
])("a founder starts at once if %s", async (_, start) => {
  expect(await found(start)).toEqual({ reasons: [], logged: [] });
});

test.each([
  ["backups exist", {}, "backup of cluster old from noon: mount its volume"],
  ["the location cannot be listed", { listing: UNLISTABLE }, "(no response)"],
  ["--restore is outdated", { restoreFile: "older" }, "older on purpose with `balsa restore`"],
  ["a running peer is empty too", { replies: [member({ hasData: false })] }, "--restore /b"],
  ["a peer is in another cluster", { replies: [member({ clusterId: "new" })] }, "--restore /b"],
])("a founder waits for its volume if %s, and logs that once", async (_, start, words) => {
  const { logged, reasons } = await found(start);
  expect(reasons).toEqual(Array(ROUNDS).fill(expect.stringContaining(words)));
  expect(logged).toEqual([`warn: waiting to found a cluster: ${reasons[0]}`]);
});

test.each([
  ["the location turns out to be empty", { listing: null }],
  ["a founder with data starts", { replies: [member()] }],
])("the wait ends when %s", async (_, change) => {
  expect((await found({ listing: UNLISTABLE }, change)).reasons).toHaveLength(ROUNDS);
});
