/** A node's retained memory must not grow with its log. */

import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { defaultLimits } from "../../src/actors/limits";
import type { Transport } from "../../src/actors/links/transport";
import { RaftNode } from "../../src/actors/raft-node";
import { clusterId, diskId, logIndex, nodeId, startId } from "../../src/model/types";
import { SimulatedDisk } from "../../src/simulation/disk/disk";
import { openStore } from "../../src/store/directory/open-store";
import { BufferingLog } from "../../src/store/log/buffering-log";
import { founders, makeEntries } from "../store/store-rig";
import { FakeClock } from "../support/fake-clock";

const ENTRIES = 5000;
const NODES = 6;

function open(disk: SimulatedDisk) {
  const clock = new FakeClock();
  const opened = openStore(disk.mount(clock), {
    nodeId: nodeId(1),
    clusterId: clusterId("c"),
    founders,
    generateDiskId: () => diskId("d"),
    onDurable: () => {},
    onFatal: () => expect.unreachable(),
  });
  return { ...opened, clock };
}

function longLog(): SimulatedDisk {
  const disk = new SimulatedDisk();
  const { clock, store } = open(disk);
  store.append(makeEntries(1, ENTRIES), { generation: 0, commitIndex: logIndex(0) });
  store.close(() => {});
  clock.run();
  return disk;
}

const silent: Transport = {
  start: () => Promise.resolve(),
  send: () => true,
  links: () => [],
  disconnect: () => {},
  setPeers: () => {},
  stop: () => Promise.resolve(),
};

function startNode(disk: SimulatedDisk): RaftNode {
  const { clock, identity, projection, recovered, snapshots, store } = open(disk);
  expect(recovered.entries.length).toBe(ENTRIES);
  return new RaftNode({
    identity,
    recovered,
    log: new BufferingLog(store),
    projection,
    snapshots,
    compaction: { snapshotIntervalMs: 300_000, snapshotEntries: 100_000 },
    transport: silent,
    clock,
    logger: () => {},
    timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 },
    limits: defaultLimits,
    startId: startId(1),
    apiAddress: "127.0.0.1:8081",
    peerAddress: null,
    onFailure: () => expect.unreachable(),
    onRemoved: () => expect.unreachable(),
  });
}

/** Counts live objects after the stack that created them has unwound. */
async function objectCount(): Promise<number> {
  await new Promise(setImmediate);
  Bun.gc(true);
  return heapStats().objectCount;
}

test("a node releases the recovered entry summaries after startup", async () => {
  const disks = Array.from({ length: NODES }, longLog);
  const before = await objectCount();
  const nodes = disks.map(startNode);
  const grown = (await objectCount()) - before;
  // Use several, because the conservative collector may find the last one on the stack.
  expect(grown).toBeLessThan((NODES * ENTRIES) / 2);
  expect(nodes.map(({ appliedIndex }) => Number(appliedIndex))).toEqual(nodes.map(() => 0));
});
