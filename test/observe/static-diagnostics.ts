/** Static diagnostics of one node in a cluster of three, and a monitor on them. */

import type { Diagnostics } from "../../src/actors/status/diagnostics";
import { initialContext } from "../../src/machines/raft/context";
import { defaultWindow } from "../../src/machines/raft/progress";
import type { RaftContext } from "../../src/machines/raft/types";
import {
  clusterId,
  incarnation,
  initialConfiguration,
  logIndex,
  nodeId,
  revision,
  term,
} from "../../src/model/types";
import { NodeMonitor, type NodeMonitorOptions } from "../../src/observe/node-monitor";
import type { Recovered } from "../../src/store/ports";
import { diskOf, hardState, logOf, votersUpTo } from "../machines/raft/raft-fixtures";
import { FakeClock } from "../support/fake-clock";

const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };

/** Node 1 of three in term 3, with five entries, of which all are committed. */
export const followerContext: RaftContext = initialContext({
  input: {
    id: nodeId(1),
    diskId: diskOf(1),
    peerAddress: null,
    timing,
    window: defaultWindow,
    seed: "still",
    hardState: hardState(3, 2),
    log: logOf(1, 1, 2, 3, 3),
    configurations: [{ index: logIndex(0), configuration: votersUpTo(3) }],
    commitIndex: logIndex(5),
    lostEntries: null,
    snapshot: null,
  },
});

/** A healthy follower. `change` overrides the defaults. */
export const healthyDiagnostics = (change: Partial<Diagnostics> = {}): Diagnostics => ({
  id: nodeId(1),
  nowMs: 60_000,
  wallMs: 1_700_000_060_000,
  uptimeMs: 60_000,
  role: "Follower",
  leaderId: nodeId(2),
  context: followerContext,
  timing,
  quorum: { voters: 3, needed: 2, reachable: 3 },
  peers: [2, 3].map((id) => ({
    id: nodeId(id),
    voter: true,
    healthy: true,
    silenceMs: 20,
    hasFreeSpace: true,
    link: {
      peer: nodeId(id),
      address: `node-${id}:9080`,
      state: "open",
      reason: null,
      aliveMs: null,
      hasInbound: true,
      apiAddress: `node-${id}:8080`,
      refusal: null,
    },
  })),
  appliedIndex: logIndex(5),
  notReadyReason: null,
  isLeaving: false,
  isStopping: false,
  writes: { inFlight: 0, max: 8192 },
  stalledMs: 0,
  readsInFlight: 0,
  watchCount: 0,
  shortBudgets: () => [],
  watchesBehind: () => 0,
  disk: {
    hasFreeSpace: true,
    isFull: false,
    quorumHasFreeSpace: true,
    lastIndex: logIndex(5),
    durableIndex: logIndex(5),
    bytesWritten: 500,
    syncs: 5,
    slowSyncMs: null,
    slowSyncs: null,
    pendingSyncMs: 0,
  },
  quota: null,
  recoveryAdvice: null,
  backupProblems: [],
  lastBackup: null,
  flagProblems: [],
  leaderPriorities: new Map(),
  alarms: [],
  comparison: null,
  rivals: [],
  store: { keys: 2, leases: 0, revision: revision(4) },
  ...change,
});

const recovered: Recovered = {
  hardState: hardState(3, 2),
  snapshot: null,
  base: { index: logIndex(5), term: term(3) },
  entries: [],
  commitIndex: logIndex(5),
  lostUpTo: null,
  trimmed: null,
  skipped: null,
  damagedSnapshots: [],
  discarded: null,
};

/** A monitor with its own clock that has recorded only the startup. */
export function stubMonitor(options: Partial<NodeMonitorOptions> = {}) {
  const clock = new FakeClock();
  const lines: string[] = [];
  const monitor = new NodeMonitor({
    identity: {
      nodeId: nodeId(1),
      clusterId: clusterId("c0ffee"),
      diskId: diskOf(1),
      incarnation: incarnation(2),
      founders: initialConfiguration([]),
      restoredFrom: null,
      listen: null,
      configured: null,
    },
    recovered,
    files: null,
    clock,
    logger: (level, message) => lines.push(`${level}: ${message}`),
    diagnostics: () => healthyDiagnostics({ nowMs: clock.nowMs() }),
    ...options,
  });
  return { clock, lines, monitor };
}
