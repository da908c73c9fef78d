/** The replicator's transitions and the messages that it sends. */
import { describe, expect, test } from "bun:test";
import {
  emptyLogShape,
  type LogShape,
  SIZE_MARK_SPACING_BYTES,
} from "../../../src/machines/raft/log-shape";
import { entriesInFlight } from "../../../src/machines/raft/progress";
import { logOf } from "./raft-fixtures";
import { logOfMarks, ReplicatorDriver } from "./replicator-driver";

/** Replicating, everything up to the end of `log` acknowledged. */
function replicating(log: LogShape, window = {}): ReplicatorDriver {
  const driver = new ReplicatorDriver(log, window);
  driver.beat();
  driver.accept(log.lastIndex);
  expect(driver.state).toBe("replicate");
  return driver;
}

describe("the replicator in probe", () => {
  test('"nextIndex is initialized to the index just after the last one in its log" (§5.3)', () => {
    const driver = new ReplicatorDriver(logOf(1, 1, 1));
    expect(driver.state).toBe("probe.idle");
    expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[3, null]] });
  });

  test("keeps only one message with entries in flight", () => {
    const driver = new ReplicatorDriver(logOf(1, 1));
    expect(driver.grow(logOf(1, 1, 2))).toEqual({ state: "probe.waiting", sent: [[2, [3, 3]]] });
    expect(driver.grow(logOf(1, 1, 2, 2))).toEqual({ state: "probe.waiting", sent: [] });
    // Heartbeats go on: they keep the peer's lease, and repeat the probe in case it was lost.
    expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[2, [3, 4]]] });
    driver.grow(logOf(1, 1, 2, 2, 2));
    expect(driver.accept(4)).toEqual({ state: "replicate", sent: [[4, [5, 5]]] });
  });

  test("limits a probe to messageBytesMax", () => {
    const driver = new ReplicatorDriver(emptyLogShape, {
      messageBytesMax: 2 * SIZE_MARK_SPACING_BYTES,
    });
    expect(driver.grow(logOfMarks(5)).sent).toEqual([[0, [1, 2]]]);
  });

  test("resends a lost probe with its entries on the next heartbeat", () => {
    const driver = new ReplicatorDriver(logOf(1, 1));
    expect(driver.grow(logOf(1, 1, 2))).toEqual({ state: "probe.waiting", sent: [[2, [3, 3]]] });
    expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[2, [3, 3]]] });
    expect(driver.accept(3)).toEqual({ state: "replicate", sent: [] });
  });

  test("sends only empty messages for read rounds while a probe is pending", () => {
    const driver = new ReplicatorDriver(logOf(1, 1));
    expect(driver.openRound()).toEqual({ state: "probe.waiting", sent: [[2, null]] });
    driver.grow(logOf(1, 1, 2));
    for (let round = 0; round < 100; round++) {
      expect(driver.openRound()).toEqual({ state: "probe.waiting", sent: [[2, null]] });
    }
  });

  test("sends a probe for a read round while idle", () => {
    const driver = replicating(logOf(1, 1));
    driver.grow(logOf(1, 1, 2));
    driver.lose();
    expect(driver.openRound()).toEqual({ state: "probe.waiting", sent: [[2, [3, 3]]] });
    expect(driver.openRound()).toEqual({ state: "probe.waiting", sent: [[2, null]] });
  });

  test("sends at most one probe per heartbeat to a peer with a full disk", () => {
    const driver = new ReplicatorDriver(logOf(1, 1));
    driver.grow(logOf(1, 1, 2));
    for (let beat = 0; beat < 5; beat++) {
      expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[2, [3, 3]]] });
      for (let round = 0; round < 20; round++) {
        driver.openRound();
        expect(driver.accept(2)).toEqual({ state: "probe.waiting", sent: [] });
      }
    }
    expect(driver.progress).toMatchObject({ matchIndex: 2, nextIndex: 3 });
    expect(driver.accept(3)).toEqual({ state: "replicate", sent: [] });
  });

  test("finishes probing even if replies take longer than a heartbeat", () => {
    const driver = new ReplicatorDriver(logOf(1, 1));
    driver.grow(logOf(1, 1, 2));
    driver.grow(logOf(1, 1, 2, 2));
    driver.beat();
    driver.grow(logOf(1, 1, 2, 2, 2));
    expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[2, [3, 5]]] });
    // It answers the first probe; every heartbeat has repeated it with more entries since.
    expect(driver.accept(3)).toEqual({ state: "replicate", sent: [[3, [4, 5]]] });
  });

  test("steps back and probes again immediately after a rejection", () => {
    const driver = new ReplicatorDriver(logOf(1, 1, 4, 4));
    driver.beat();
    expect(driver.reject(4, [3, null])).toEqual({ state: "probe.waiting", sent: [[2, [3, 4]]] });
    expect(driver.accept(4)).toEqual({ state: "replicate", sent: [] });
  });

  test("ignores the rejection of an earlier probe", () => {
    const driver = new ReplicatorDriver(logOf(1, 1, 4, 4));
    driver.beat();
    driver.reject(4, [3, null]);
    expect(driver.reject(4, [2, null])).toEqual({ state: "probe.waiting", sent: [] });
    expect(driver.reject(1, [1, null])).toEqual({ state: "probe.waiting", sent: [] });
    expect(driver.progress.nextIndex as number).toBe(3);
  });

  test("accepts an unsolicited acknowledgement", () => {
    const driver = new ReplicatorDriver(logOf(1, 1));
    expect(driver.accept(1)).toEqual({ state: "replicate", sent: [[1, [2, 2]]] });
    const refused = new ReplicatorDriver(logOf(1, 1));
    expect(refused.reject(2, [1, null])).toEqual({ state: "probe.waiting", sent: [[0, [1, 2]]] });
  });

  test("becomes idle when the link is lost", () => {
    const driver = new ReplicatorDriver(logOf(1, 1));
    driver.beat();
    expect(driver.lose()).toEqual({ state: "probe.idle", sent: [] });
    expect(driver.lose()).toEqual({ state: "probe.idle", sent: [] });
    expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[2, null]] });
  });
});

describe("the replicator in replicate", () => {
  test("sends the same empty message for heartbeats and read rounds", () => {
    const driver = replicating(logOf(1));
    driver.grow(logOf(1, 1));
    expect(driver.beat()).toEqual({ state: "replicate", sent: [[2, null]] });
    expect(driver.openRound()).toEqual({ state: "replicate", sent: [[2, null]] });
  });

  test("pipelines new entries immediately", () => {
    const driver = replicating(logOf(1));
    expect(driver.grow(logOf(1, 1)).sent).toEqual([[1, [2, 2]]]);
    expect(driver.grow(logOf(1, 1, 1, 1)).sent).toEqual([[2, [3, 4]]]);
    expect(entriesInFlight(driver.progress)).toBe(3);
    expect(driver.accept(4)).toEqual({ state: "replicate", sent: [] });
    expect(entriesInFlight(driver.progress)).toBe(0);
  });

  test("sends heartbeats after the last sent entry, which detects losses", () => {
    const driver = replicating(logOf(1));
    driver.grow(logOf(1, 1, 1));
    expect(driver.beat()).toEqual({ state: "replicate", sent: [[3, null]] });
    expect(driver.reject(3, [2, null])).toEqual({ state: "probe.waiting", sent: [[1, [2, 3]]] });
    expect(entriesInFlight(driver.progress)).toBe(0);
  });

  test("holds entries beyond the window and sends them together after a reply", () => {
    const driver = replicating(logOfMarks(1), { bytesMax: 2 * SIZE_MARK_SPACING_BYTES });
    expect(driver.grow(logOfMarks(2)).sent).toEqual([[1, [2, 2]]]);
    expect(driver.grow(logOfMarks(3)).sent).toEqual([[2, [3, 3]]]);
    expect(driver.grow(logOfMarks(4)).sent).toEqual([]);
    expect(driver.grow(logOfMarks(5)).sent).toEqual([]);
    expect(driver.accept(2)).toEqual({ state: "replicate", sent: [[3, [4, 5]]] });
  });

  test("limits the window and each message by bytes", () => {
    const messageBytesMax = 2 * SIZE_MARK_SPACING_BYTES;
    const bytesMax = 4 * SIZE_MARK_SPACING_BYTES;
    const driver = replicating(emptyLogShape, { messageBytesMax, bytesMax });
    expect(driver.grow(logOfMarks(9)).sent).toEqual([
      [0, [1, 2]],
      [2, [3, 4]],
    ]);
    expect(driver.accept(2).sent).toEqual([[4, [5, 6]]]);
    expect(driver.accept(6).sent).toEqual([
      [6, [7, 8]],
      [8, [9, 9]],
    ]);
  });

  test("sends an oversized entry alone", () => {
    const driver = replicating(emptyLogShape, { messageBytesMax: 1, bytesMax: 1 });
    expect(driver.grow(logOfMarks(3)).sent).toEqual([[0, [1, 1]]]);
    expect(driver.accept(1).sent).toEqual([[1, [2, 2]]]);
  });

  test("ignores delayed replies", () => {
    const driver = replicating(logOf(1, 1));
    driver.grow(logOf(1, 1, 1, 1));
    expect(driver.accept(1)).toEqual({ state: "replicate", sent: [] });
    expect(driver.progress).toMatchObject({ matchIndex: 2, nextIndex: 5 });
    // These rejections refer to entries since acknowledged, or to a message never sent.
    expect(driver.reject(1, [1, null])).toEqual({ state: "replicate", sent: [] });
    expect(driver.reject(5, [1, null])).toEqual({ state: "replicate", sent: [] });
    expect(driver.progress).toMatchObject({ matchIndex: 2, nextIndex: 5 });
  });

  test("never rewinds past acknowledged entries after a rejection", () => {
    const driver = replicating(logOf(1, 1));
    driver.grow(logOf(1, 1, 1, 1));
    expect(driver.reject(3, [1, null])).toEqual({ state: "probe.waiting", sent: [[2, [3, 4]]] });
  });

  test("accepts an acknowledgement beyond nextIndex from an earlier probe", () => {
    const driver = replicating(logOfMarks(1), { bytesMax: 1 });
    driver.grow(logOfMarks(2));
    driver.grow(logOfMarks(4));
    expect(driver.accept(3)).toEqual({ state: "replicate", sent: [[3, [4, 4]]] });
  });

  test("resends unacknowledged entries after a reconnect", () => {
    const driver = replicating(logOf(1));
    driver.grow(logOf(1, 1, 1));
    expect(driver.lose()).toEqual({ state: "probe.idle", sent: [] });
    expect(entriesInFlight(driver.progress)).toBe(0);
    expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[1, [2, 3]]] });
  });
});

describe("a peer that lost acknowledged entries", () => {
  test("is probed further back after rejecting a probe at its matchIndex", () => {
    const driver = replicating(logOf(1, 1, 1, 1));
    driver.lose();
    expect(driver.beat()).toEqual({ state: "probe.waiting", sent: [[4, null]] });
    expect(driver.reject(4, [2, null])).toEqual({ state: "probe.waiting", sent: [[1, [2, 4]]] });
    expect(driver.accept(4)).toEqual({ state: "replicate", sent: [] });
  });

  test("is probed further back after rejecting a heartbeat at its matchIndex", () => {
    const driver = replicating(logOf(1, 1, 1, 1));
    driver.beat();
    expect(driver.reject(4, [2, null])).toEqual({ state: "probe.waiting", sent: [[1, [2, 4]]] });
  });
});
