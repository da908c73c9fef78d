/** When an empty founder with `--id` waits, and what ends the wait. */
import { expect, test } from "bun:test";
import { awaitSafeFounding } from "../../../src/program/founding/empty-founder";
import { recordingLogger } from "../../support/recording-logger";

const FOUND = { kind: "found", cluster: "old", takenAt: "noon", location: "/b", restores: "other" };
const UNLISTABLE = { kind: "unlistable", reason: "no response" };
/** A peer that has recorded these disks for nodes 1 to 3. The founder is node 3. */
const member = ({ clusterId = "own", disks = ["a", "b", null] } = {}) => ({
  kind: "member",
  clusterId,
  committed: { voters: disks.map((diskId, at) => ({ id: at + 1, diskId })), learners: [] },
});
const WITH_ITS_DISK = member({ disks: ["a", "b", "c"] });
const ROUNDS = 3;

/** Applies `change` after some rounds of waiting. Returns what the founder has reported. */
async function found(start: object, change: object = { isMounted: true }) {
  const world = { listing: FOUND, replies: [null, null], isMounted: false, ...start };
  const { logger, take } = recordingLogger();
  const reasons: string[] = [];
  await awaitSafeFounding({
    ...{ nodeId: 3, clusterId: "own", restoreFile: null, mustRestore: false, logger, ...start },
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
  ["a peer knows no disks", { replies: [member({ disks: [null, null, null] })] }, "--restore /b"],
  ["a peer has recorded its disk", { replies: [WITH_ITS_DISK] }, "has recorded a disk for it"],
  ["only a lagging peer has not", { replies: [member(), WITH_ITS_DISK] }, "has recorded a disk"],
  ["it was removed", { replies: [member({ disks: ["a", "b"] })] }, "--restore /b"],
  ["a peer is in another cluster", { replies: [member({ clusterId: "new" })] }, "--restore /b"],
])("a founder waits for its volume if %s, and logs that once", async (_, start, words) => {
  const { logged, reasons } = await found(start);
  expect(reasons).toEqual(Array(ROUNDS).fill(expect.stringContaining(words)));
  expect(logged).toEqual([`warn: waiting to found a cluster: ${reasons[0]}`]);
});

test.each([
  ["the location turns out to be empty", { listing: null }],
  ["a peer shows that it is only late", { replies: [member()] }],
])("the wait ends when %s", async (_, change) => {
  expect((await found({ listing: UNLISTABLE }, change)).reasons).toHaveLength(ROUNDS);
});
