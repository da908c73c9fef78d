/** The sentences of 0.4.0, exactly as it wrote them, and the causes that they stand for. */
import { expect, test } from "bun:test";
import { causeOf } from "../../../src/ui/report/causes";
import { transition } from "../../client/scripted-stream";

const MIB = 2 ** 20;

const SENTENCES = [
  [
    "raft",
    "node 2 is the leader of term 7, which is newer than term 6 of this node",
    { kind: "following", node: 2, term: 7 },
  ],
  [
    "raft",
    "received no message from node 2 for 1.5 s",
    { kind: "lease_ended", node: 2, ms: 1_500 },
  ],
  [
    "raft",
    "lost its connections to the leader, node 3, and cannot reconnect",
    { kind: "leader_closed", node: 3 },
  ],
  ["raft", "had no connection to a leader for 4 ms", { kind: "no_connection", ms: 4 }],
  ["raft", "had no contact with a leader for 2 min", { kind: "no_contact", ms: 120_000 }],
  ["raft", "the only voter becomes the leader immediately", { kind: "only_voter" }],
  ["raft", "node 2 transfers leadership to this node", { kind: "chosen", node: 2 }],
  [
    "raft",
    "voted for node 3 in term 7, to which the leader transfers leadership",
    { kind: "voted", node: 3, term: 7 },
  ],
  [
    "raft",
    "won term 7 with 2 of 3 votes (nodes 1 and 3)",
    { kind: "won", term: 7, nodes: [1, 3], voters: 3 },
  ],
  ["raft", "transfers leadership to node 2", { kind: "transferring", node: 2, code: "requested" }],
  [
    "raft",
    "transfers leadership to node 2: its own disk is full",
    { kind: "transferring", node: 2, code: "disk_full" },
  ],
  ["raft", "accepts no requests until its own removal is committed", { kind: "leaving" }],
  [
    "raft",
    "had contact with 1 of 3 voters (node 1) within 500 ms, 2 needed, " +
      "and its own disk is stalled",
    { kind: "no_quorum", nodes: [1], voters: 3, ms: 500 },
  ],
  ["raft", "writes made no progress for 12 s", { kind: "no_progress", ms: 12_000 }],
  ["raft", "2 of 3 voters (nodes 2 and 3) would elect this node", null],
  ["link/2", "no connection to node 2: connection refused", { kind: "not_listening", node: 2 }],
  ["link/2", "no connection to node 2: silent for 3 s", { kind: "silent", node: 2, ms: 3_000 }],
  ["link/2", "node 2 refuses this node: why", { kind: "refused", node: 2, code: "", text: "why" }],
  ["link/2", "this node refuses node 2: why", { kind: "refusing", node: 2, code: "", text: "why" }],
  [
    "membership",
    "entry 9 is replaced; voters: nodes 1 and 2; learners: node 4",
    { kind: "members", nodes: [1, 2], learners: [4], names: {} },
  ],
  [
    "membership",
    "voters: node 1 (entry 5, committed)",
    { kind: "members", nodes: [1], learners: [], names: {} },
  ],
  [
    "member/4",
    "node 4 replaces node 3 under the name c, with a new data directory",
    { kind: "replaced", node: 3 },
  ],
  [
    "commits",
    "this node saw a commit again, 812 ms after the previous one",
    { kind: "resumed", ms: 812 },
  ],
  [
    "process",
    "this node stalled for 3210 ms: its process was paused, or its machine was too busy",
    { kind: "paused", ms: 3_210 },
  ],
  ["disk", "the disk of this node is slow: syncs take 80 ms", { kind: "syncs", ms: 80, age: 80 }],
  [
    "disk",
    "the disk of this node has not completed a write for 1.2 s",
    { kind: "stalled", age: 1_200 },
  ],
  [
    "writes",
    "2 entries have waited for 1.5 s, not yet acknowledged by a majority",
    { kind: "stalled", age: 1_500 },
  ],
  [
    "writes",
    "an operator has raised the CORRUPT alarm: writes and deletes are rejected",
    { kind: "alarm", code: "corrupt" },
  ],
  [
    "writes",
    "the memory quota is nearly full, and has rejected writes that did not fit; " +
      "the data uses 3.5 MiB of 4 MiB",
    { kind: "quota", code: "rejecting", bytes: 3.5 * MIB, quota: 4 * MIB },
  ],
  ["recovery", "start 3, after a clean stop: found 2 log entries", { kind: "started", start: 3 }],
  ["constructor", "node 2 is the leader of term 7", null],
] as const;

test.each(SENTENCES)("%s: %s", (machine, reason, cause) => {
  expect(causeOf(transition(1, 1, 0, { machine, reason, to: "quota_full" }))).toEqual(cause);
});

test("damage is derived from the event", () => {
  const damaged = transition(1, 1, 0, { machine: "enrollment", event: "node.damaged" });
  expect(causeOf(damaged)).toEqual({ kind: "admitted", code: "damaged" });
});

test.each([null, { kind: "of a later release" }, { kind: "paused", ms: "1" }])(
  "the sentence is not read if the node has recorded the cause %j",
  (cause) => {
    const reason = "had no contact with a leader for 1 s";
    expect(causeOf(transition(1, 1, 0, { reason, cause }))).toBeNull();
  },
);
