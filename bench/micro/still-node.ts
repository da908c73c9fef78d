/** A node that has the answer at once: what is left is the cost of its front ends. */

import type { ExecutingNode } from "../../src/actors/node-handle";
import { NO_ACCESS } from "../../src/model/access";
import { clusterId, logIndex, nodeId, revision, term } from "../../src/model/types";
import { RequestMetrics } from "../../src/observe/requests";
import { bunClock } from "../../src/platform/clock";
import { createCryptography } from "../../src/platform/cryptography";
import { Service } from "../../src/service/service";
import { keyAt, setCommand } from "./sample-data";

const command = setCommand(0);
const item = {
  key: keyAt(0),
  value: command.op === "set" ? command.value : { kind: "text" as const, text: "" },
  createRevision: revision(1),
  modRevision: revision(1),
  version: 1,
};
const vitals = {
  id: nodeId(1),
  clusterId: clusterId("0123456789abcdef0123456789abcdef"),
  leaderId: nodeId(1),
  term: term(1),
  revision: revision(1),
};
const decision = { revision: revision(1), term: term(1), index: logIndex(1) };
const written = { kind: "txn", succeeded: true, nested: [], changes: 1, results: [], ...decision };
const found = { items: [item], count: 1, more: false, revision: revision(1), stalenessMs: null };
const unasked = () => {
  throw new Error("nobody asks that of this node");
};

export const nodeThatAnswers: ExecutingNode = {
  vitals: () => vitals,
  // The benchmarks send only sets and gets.
  execute: (request, _, done) =>
    (done as (response: object) => void)(request.kind === "txn" ? written : found),
  openWatch: unasked,
  admit: unasked,
  access: NO_ACCESS,
  leaderJudgesOperators: true,
  peerSessionKeys: [],
  electionTimeoutMs: 500,
  isCaughtUp: true,
  changeAccess: unasked,
  onAccessChanged: unasked,
  catchUp: unasked,
  admitsWrites: true,
  hasHistory: true,
  awaitAdmission: unasked,
  awaitMemory: unasked,
  propose: async () => ({
    kind: "set",
    revision: revision(1),
    term: term(1),
    index: logIndex(1),
  }),
  get: async (key) => ({ item: { ...item, key }, revision: revision(1), stalenessMs: null }),
  unreadiness: () => null,
  metrics: () => [],
  announcedApiAddresses: () => [],
  leaving: false,
  stopping: false,
  list: unasked,
  within: async ({ key }) => ({
    items: [{ ...item, key }],
    count: 1,
    revision: revision(1),
    stalenessMs: null,
  }),
  holdings: unasked,
  contentHash: unasked,
  changesOf: unasked,
  transact: unasked,
  watch: unasked,
  changeLease: unasked,
  renewLeases: unasked,
  lease: unasked,
  leases: unasked,
  compactHistory: unasked,
  log: unasked,
  status: unasked,
  takeSnapshot: unasked,
  backup: unasked,
  members: unasked,
  changeMembers: unasked,
  memberSettled: unasked,
  transferLeadership: unasked,
};

export const stillService = new Service(nodeThatAnswers, {
  clock: bunClock,
  cryptography: createCryptography(),
  requests: new RequestMetrics(),
  onInternalError: (error) => {
    throw error;
  },
});
