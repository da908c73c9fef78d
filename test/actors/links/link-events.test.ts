/** How a node reacts to lost links and refused handshakes. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { RaftNode } from "../../../src/actors/raft-node";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { openStore } from "../../../src/store/directory/open-store";
import { BufferingLog } from "../../../src/store/log/buffering-log";
import { timing } from "../../machines/machine-driver";
import { appendEntries, diskOf } from "../../machines/raft/raft-fixtures";
import { founders } from "../../store/store-rig";
import { FakeClock } from "../../support/fake-clock";
import { recordingLogger } from "../../support/recording-logger";

const TIMEOUT_MS = timing.electionTimeoutMs;
const refusal = (code: string) => ({ code, detail: "a detail" });

/** Node 1, which follows node 2. `links` holds the handlers that it gave to its transport. */
function following() {
  const clock = new FakeClock();
  const { logger, take } = recordingLogger();
  const seen = { failures: [], removals: [], redials: [] };
  const links = {};
  const { store, ...opened } = openStore(new SimulatedDisk().mount(clock), {
    ...{ nodeId: 1, clusterId: "c", founders, generateDiskId: () => diskOf(1) },
    ...{ onDurable() {}, onFatal: () => expect.unreachable() },
  });
  const node = new RaftNode({
    ...{ ...opened, clock, logger, timing, limits: defaultLimits, log: new BufferingLog(store) },
    ...{ startId: 1, apiAddress: "127.0.0.1:8081", peerAddress: null },
    compaction: { snapshotIntervalMs: 300_000, snapshotEntries: 100_000 },
    transport: {
      ...{ send: () => true, links: () => [], disconnect() {}, setPeers() {} },
      start: (handlers) => Object.assign(links, handlers),
      redial: (peer) => seen.redials.push(peer),
    },
    onFailure: (error) => seen.failures.push(error.code),
    onRemoved: (line) => seen.removals.push(line),
  });
  node.start();
  const hearLeader = (term = 1) => {
    const message = appendEntries({ term, prev: [0, 0], commit: 0 });
    node.raft.step({ type: "received", from: 2, incarnation: 1, diskId: diskOf(2), message });
  };
  hearLeader();
  take();
  return { clock, hearLeader, links, node, seen, take };
}

test("only the leader is dialed again at once, and at most once per election timeout", () => {
  const { clock, links, seen } = following();
  const redialsAfter = (ms: number, peer: number) => {
    clock.skip(ms);
    links.onLost(peer, "connection reset");
    return seen.redials.splice(0);
  };
  expect(redialsAfter(0, 3)).toEqual([]);
  expect(redialsAfter(0, 2)).toEqual([2]);
  expect(redialsAfter(TIMEOUT_MS - 1, 2)).toEqual([]);
  expect(redialsAfter(1, 2)).toEqual([2]);
});

test("a node believes its leader's report of its removal at once, and reports it once", () => {
  const { links, node, seen } = following();
  expect(node.hasLeft).toBe(false);
  links.onRefused(2, refusal("removed"));
  links.onRefused(2, refusal("removed"));
  expect(seen.removals).toEqual([expect.stringContaining("(reported by node 2)")]);
  expect(node.hasLeft).toBe(true);
});

test.each([true, false])(
  "another peer's report counts if the leader falls silent: %p",
  (isSilent) => {
    const { clock, hearLeader, links, node } = following();
    links.onRefused(3, refusal("removed"));
    clock.advance(TIMEOUT_MS - 1);
    expect(node.hasLeft).toBe(false);
    if (!isSilent) hearLeader();
    clock.advance(1);
    expect(node.hasLeft).toBe(isSilent);
  },
);

test("a replaced disk stops the node, and other refusals and faults are only logged", () => {
  const { hearLeader, links, node, seen, take } = following();
  links.onRefused(3, refusal("foreign_cluster"));
  links.onFault("127.0.0.1:9", "a fault");
  expect(take()).toEqual(["warn: node 3 refuses this node", "warn: a link failed"]);
  hearLeader(2);
  expect([seen.failures, node.raft.context.currentTerm]).toEqual([[], 2]);
  links.onRefused(3, refusal("wiped"));
  hearLeader(3);
  expect([seen.failures, node.raft.context.currentTerm]).toEqual([["wiped"], 2]);
});
