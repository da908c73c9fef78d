/** Two processes run as one node, each on its copy of the data directory. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import type { TransportHandlers } from "../../../src/actors/links/transport";
import { RaftNode } from "../../../src/actors/raft-node";
import { clusterId, diskId, nodeId, startId } from "../../../src/model/types";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { openStore } from "../../../src/store/directory/open-store";
import { BufferingLog } from "../../../src/store/log/buffering-log";
import { helloOf } from "../../codec/hello-fixture";
import { founders } from "../../store/store-rig";
import { FakeClock } from "../../support/fake-clock";

/** Node 1, with its transport handlers and recorded failures. */
async function nodeOne() {
  const failures: unknown[] = [];
  const captured: { handlers: TransportHandlers | null } = { handlers: null };
  const { store, ...opened } = openStore(new SimulatedDisk().mount(new FakeClock()), {
    nodeId: nodeId(1),
    clusterId: clusterId("c"),
    founders,
    generateDiskId: () => diskId("d"),
    onDurable: () => {},
    onFatal: () => expect.unreachable(),
  });
  const node = new RaftNode({
    ...opened,
    log: new BufferingLog(store),
    compaction: { snapshotIntervalMs: 300_000, snapshotEntries: 100_000 },
    transport: {
      start: async (handlers) => {
        captured.handlers = handlers;
      },
      send: () => true,
      links: () => [],
      disconnect: () => {},
      setPeers: () => {},
      stop: () => Promise.resolve(),
    },
    clock: new FakeClock(),
    logger: () => {},
    timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 },
    limits: defaultLimits,
    startId: startId(1),
    apiAddress: "127.0.0.1:8081",
    peerAddress: null,
    onFailure: (error) => failures.push(error),
    onRemoved: () => expect.unreachable(),
  });
  await node.start();
  if (captured.handlers === null) throw new Error("the transport was not started");
  return { failures, handlers: captured.handlers };
}

const refusal = { code: "old_incarnation", detail: "another process greeted us" } as const;

test("a node stops if one peer accepts it and another knows a duplicate process", async () => {
  const acceptedFirst = await nodeOne();
  acceptedFirst.handlers.onHandshake(helloOf(2));
  expect(acceptedFirst.failures).toEqual([]);
  acceptedFirst.handlers.onRefused(nodeId(3), refusal);
  expect(acceptedFirst.failures).toMatchObject([{ code: "copied" }]);
  const refusedFirst = await nodeOne();
  refusedFirst.handlers.onRefused(nodeId(3), refusal);
  expect(refusedFirst.failures).toEqual([]);
  refusedFirst.handlers.onHandshake(helloOf(2));
  expect(refusedFirst.failures).toMatchObject([{ code: "copied" }]);
});
