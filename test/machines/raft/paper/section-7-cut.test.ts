/** An extension of Raft §7: how much log a leader retains after a snapshot. */
import { describe, expect, test } from "bun:test";
import { cutLog, HELD_BYTES_MAX } from "../../../../src/machines/raft/snapshots";
import { logIndex, nodeId, type SnapshotInfo } from "../../../../src/model/types";
import { elect, MachineDriver } from "../../machine-driver";
import { accepted, cuts, hardState, logOf, rejected, snapshotAt } from "../raft-fixtures";

const published = (snapshot: SnapshotInfo, baseIndex: number) => ({
  type: "snapshot.published" as const,
  snapshot,
  baseIndex: logIndex(baseIndex),
});
const snapshot = snapshotAt([4, 2], { byteLength: 25 });

describe("log retention for lagging peers", () => {
  /** Leads term 4. Node 3 has the whole log, and node 2 is responsive with two entries. */
  const leading = () => {
    const node = new MachineDriver({
      hardState: hardState(3),
      log: logOf(1, 1, 2, 2, 3),
      commitIndex: 5,
    });
    elect(node);
    node.written(6);
    node.receive(3, accepted({ term: 4, match: 6 }));
    return node;
  };

  test("keeps the entries that a responsive peer needs", () => {
    const node = leading();
    node.receive(2, accepted({ term: 4, match: 2 }));
    expect(node.hear(published(snapshot, 4)).effects).toEqual([cuts(2)]);
    node.receive(2, accepted({ term: 4, match: 6 }));
    expect(node.hear(published(snapshotAt([5, 3]), 4)).effects).toEqual([cuts(4)]);
  });

  test("keeps nothing for an unresponsive peer", () => {
    expect(leading().hear(published(snapshot, 4)).effects).toEqual([cuts(4)]);
  });

  test("keeps nothing for a responsive peer that is behind the start of the log", () => {
    const node = leading();
    node.hear(published(snapshot, 3));
    node.receive(2, accepted({ term: 4, match: 2 }));
    expect(node.context.leadership?.responded).toContain(nodeId(2));
    expect(node.context.leadership?.progress.get(nodeId(2))).toMatchObject({
      matchIndex: 2,
      transfer: null,
    });
    expect(node.hear(published(snapshotAt([6, 4]), 5)).effects).toEqual([cuts(5)]);
  });

  test("keeps the whole log for a peer that is exactly at its start", () => {
    const node = leading();
    node.hear(published(snapshot, 3));
    node.receive(2, accepted({ term: 4, match: 3 }));
    expect(node.hear(published(snapshotAt([6, 4]), 5)).effects).toEqual([cuts(3)]);
  });

  test("keeps the entries after a snapshot that is being sent", () => {
    const node = leading();
    node.hear(published(snapshot, 3));
    node.receive(2, rejected({ term: 4, prev: 5, conflict: [1, null] }));
    expect(node.context.leadership?.progress.get(nodeId(2))?.transfer).not.toBeNull();
    expect(node.hear(published(snapshotAt([6, 4]), 5)).effects).toEqual([cuts(4)]);
  });

  test("keeps them right after a quorum check", () => {
    const node = leading();
    node.receive(2, accepted({ term: 4, match: 2 }));
    node.receive(2, accepted({ term: 4, match: 6 }));
    node.hear({ type: "client.proposed", commands: [new Uint8Array(1)] });
    const { leadership } = node.context;
    const silent = { ...leadership, responded: new Set(), respondedBefore: leadership.responded };
    const context = { ...node.context, commitIndex: 7, leadership: silent };
    expect(cutLog(context, published(snapshotAt([7, 4]), 7)).effects).toEqual([cuts(6)]);
  });

  test.each([
    ["keeps as much as the snapshot's size", 2 * HELD_BYTES_MAX, 2],
    ["keeps nothing for a peer beyond that limit", 25, 7],
  ])("%s", (_, byteLength, expected) => {
    const node = leading();
    node.receive(2, accepted({ term: 4, match: 2 }));
    node.hear({ type: "client.proposed", commands: [new Uint8Array(2 * HELD_BYTES_MAX)] });
    node.written(7);
    node.receive(3, accepted({ term: 4, match: 7 }));
    const { effects } = node.hear(published(snapshotAt([7, 4], { byteLength }), 7));
    expect(effects).toEqual([cuts(expected)]);
  });
});
