/** An idle monitor, which the API requires as a dependency. */

import {
  clusterId,
  diskId,
  incarnation,
  initialConfiguration,
  logIndex,
  nodeId,
  term,
} from "../../src/model/types";
import { NodeMonitor } from "../../src/observe/node-monitor";

export const stubMonitor = new NodeMonitor({
  identity: {
    nodeId: nodeId(1),
    clusterId: clusterId("micro"),
    diskId: diskId("disk"),
    incarnation: incarnation(1),
    founders: initialConfiguration([]),
    restoredFrom: null,
    listen: null,
    configured: null,
  },
  recovered: {
    hardState: { term: term(0), votedFor: null },
    snapshot: null,
    base: { index: logIndex(0), term: term(0) },
    entries: [],
    commitIndex: logIndex(0),
    lostUpTo: null,
    trimmed: null,
    damagedSnapshots: [],
    discarded: null,
  },
  files: null,
  clock: {
    nowMs: () => 0,
    wallMs: () => 0,
    setTimeout: () => null,
    clearTimeout: () => {},
    defer: () => {},
  },
  logger: () => {},
  diagnostics: () => {
    throw new Error("the stub monitor has no node");
  },
});
