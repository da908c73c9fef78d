/**
 * A state that is marked as corrupt is discarded on the next start, even if that is interrupted.
 */
import { describe, expect, test } from "bun:test";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import { logIndex, term } from "../../../src/model/types";
import type { RecoverCommand } from "../../../src/program/config/flags";
import { recover } from "../../../src/program/recovery/recover";
import {
  CORRUPTION_MARKER_FILE,
  createEmptyCorruptionMarker,
  readCorruptionMarker,
  writeCorruptionMarker,
} from "../../../src/store/directory/corruption-marker";
import type { FileSystem } from "../../../src/store/ports";
import { SnapshotRig } from "../snapshots/snapshot-rig";
import { StoreRig } from "../store-rig";

const ENTRIES = 30;
const MARKER = { upTo: logIndex(ENTRIES), reason: "a majority has another state" };

/** A stopped node with a log, a vote and a corruption marker. */
function distrusted(mark: (files: FileSystem) => void) {
  const rig = new StoreRig();
  const opened = rig.open({ onDurable: () => {} });
  const command = encodeCommand({ op: "raiseLevel", idempotencyKey: "x".repeat(200), level: 4 });
  for (let index = 1; index <= ENTRIES; index++) {
    const position = { index: logIndex(index), term: term(1), timeMs: 1 };
    const entries = [encodeEntry({ kind: "command", command }, position)];
    opened.store.append(entries, { generation: 0, commitIndex: logIndex(0) });
  }
  rig.vote(opened, 2);
  rig.close(opened);
  rig.isDamaged = true;
  const files = rig.disk.mount(rig.clock);
  mark(files);
  return { rig };
}

const blank = { entries: [], snapshot: null, lostUpTo: ENTRIES };

describe.each([
  ["a complete", (files: FileSystem) => writeCorruptionMarker(files, MARKER), MARKER.reason],
  [
    "an empty",
    createEmptyCorruptionMarker,
    "the state of this node differed from the majority's while its disk was full",
  ],
])("a state with %s corruption marker", (_, mark, reason) => {
  test("is discarded with the log, keeping the vote, identity and acknowledged index", () => {
    const { rig } = distrusted(mark);
    const { identity, recovered } = rig.open();
    expect(recovered).toMatchObject({ ...blank, discarded: reason });
    expect(recovered.hardState).toMatchObject({ votedFor: 2 });
    expect(identity.diskId as string).toBe("d");
    expect(rig.disk.has(CORRUPTION_MARKER_FILE)).toBe(false);
  });

  test("is never partly used after a power failure while it is discarded", () => {
    const counted = distrusted(mark).rig;
    const count = counted.operationsOf(() => counted.open());
    expect(count).toBeGreaterThan(10);
    for (let operation = 0; operation < count; operation++) {
      const { rig } = distrusted(mark);
      rig.dieAt(operation);
      expect(rig.survives(() => rig.open())).toBe(false);
      rig.disk.crash(() => 0.5);
      rig.disk.onOperation = () => null;
      const { recovered } = rig.open();
      expect([operation, recovered]).toMatchObject([operation, blank]);
    }
  });

  test("is kept for disaster recovery, which warns and uses it only if forced", async () => {
    const { rig } = distrusted(mark);
    const events: string[] = [];
    const run = async (isForced: boolean) => {
      const command = {
        dataDirectory: "",
        nodeId: null,
        peerAddress: null,
        peerCertificate: null,
        isConfirmed: true,
        isForced,
      } satisfies RecoverCommand;
      const files = rig.disk.mount(rig.clock);
      return recover(files, command, {
        wallMs: 1,
        randomHex: "abcdef012345",
        probe: async () => null,
        print: (line) => events.push(line),
      });
    };
    expect(await run(false)).toBe(false);
    expect(events.join("\n")).toContain(`warning: ${reason}`);
    expect(readCorruptionMarker(rig.disk.mount(rig.clock))).not.toBeNull();
    expect(await run(true)).toBe(true);
    const { recovered } = rig.open();
    expect(recovered.discarded).toBeNull();
    expect(recovered.snapshot?.info.lastIndex).toBe(logIndex(ENTRIES + 1));
  });
});

test("an empty marker covers the entries that only a snapshot or the log knows of", () => {
  for (const laterEntries of [0, 3]) {
    const rig = new SnapshotRig();
    rig.open();
    rig.append(12);
    rig.takeSnapshot();
    if (laterEntries > 0) rig.append(laterEntries);
    rig.disk.crash(() => 0);
    createEmptyCorruptionMarker(rig.disk.mount(rig.clock));
    expect(rig.open().recovered).toMatchObject({ ...blank, lostUpTo: 12 + laterEntries });
  }
});
