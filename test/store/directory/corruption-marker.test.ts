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
  readCorruptionMarker,
  writeCorruptionMarker,
} from "../../../src/store/directory/corruption-marker";
import { StoreRig } from "../store-rig";

const ENTRIES = 30;
const reason = "a majority has another state";

/** A stopped node with a log, a vote and a corruption marker. */
function distrusted() {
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
  writeCorruptionMarker(files, { upTo: logIndex(ENTRIES), reason });
  return { rig };
}

const blank = { entries: [], snapshot: null, lostUpTo: ENTRIES };

describe("a state marked as corrupt", () => {
  test("is discarded with the log, keeping the vote, identity and acknowledged index", () => {
    const { rig } = distrusted();
    const { identity, recovered } = rig.open();
    expect(recovered).toMatchObject({ ...blank, discarded: reason });
    expect(recovered.hardState).toMatchObject({ votedFor: 2 });
    expect(identity.diskId as string).toBe("d");
    expect(rig.disk.has(CORRUPTION_MARKER_FILE)).toBe(false);
  });

  test("is never partly used after a power failure while it is discarded", () => {
    const counted = distrusted().rig;
    const count = counted.operationsOf(() => counted.open());
    expect(count).toBeGreaterThan(10);
    for (let operation = 0; operation < count; operation++) {
      const { rig } = distrusted();
      rig.dieAt(operation);
      expect(rig.survives(() => rig.open())).toBe(false);
      rig.disk.crash(() => 0.5);
      rig.disk.onOperation = () => null;
      const { recovered } = rig.open();
      expect([operation, recovered]).toMatchObject([operation, blank]);
    }
  });

  test("is kept for disaster recovery, which warns and uses it only if forced", async () => {
    const { rig } = distrusted();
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
