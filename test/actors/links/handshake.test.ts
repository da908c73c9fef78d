/** Handshake validation. */

import { describe, expect, test } from "bun:test";
import { Handshake, PROTOCOL_VERSION } from "../../../src/actors/links/handshake";
import { LEVEL_MAX, LEVEL_MIN } from "../../../src/model/levels";
import type { Hello } from "../../../src/model/messages";
import {
  type Configuration,
  clusterId,
  diskId,
  incarnation,
  nodeId,
  startId,
} from "../../../src/model/types";
import { helloOf } from "../../codec/hello-fixture";
import { MachineDriver } from "../../machines/machine-driver";
import {
  appendEntries,
  diskOf,
  entryAt,
  hardState,
  logOf,
  votersUpTo,
} from "../../machines/raft/raft-fixtures";

const unbound = votersUpTo(3, () => false);
const replaced = diskId("replaced");

const here = {
  startId: startId(17),
  apiAddress: "127.0.0.1:8081",
  peerAddress: "127.0.0.1:9081",
};

/** Node 1's handshake validator and Raft machine. */
function gateWith(voters: Configuration, level = 0, naming?: Hello["naming"]) {
  const node = new MachineDriver({ voters, hardState: hardState(3), log: logOf(1, 3) });
  const identity = {
    nodeId: nodeId(1),
    clusterId: clusterId("c0ffee"),
    diskId: diskOf(1),
    incarnation: incarnation(7),
    founders: voters,
    restoredFrom: null,
    listen: null,
    configured: null,
  };
  const gate = new Handshake(
    identity,
    { ...here, naming },
    {
      context: () => node.context,
      level: () => level,
      clusterId: () => identity.clusterId,
      isRivalActive: () => false,
      wallMs: () => 0,
    },
  );
  return { gate, node };
}

/** Node 2's hello, from its bound disk. */
const greeting = (differences: Partial<Hello> = {}) =>
  helloOf(2, { diskId: diskOf(2), ...differences });

test("a hello carries the node's identity and current log position", () => {
  const { gate, node } = gateWith(votersUpTo(3));
  const configuredAddress = "node-1:9080";
  const own = {
    diskId: diskOf(1),
    incarnation: incarnation(7),
    configuredAddress,
    ...here,
    levelMax: LEVEL_MAX,
  };
  const hello = helloOf(1, own);
  const last = { protocolVersion: PROTOCOL_VERSION, lastLogIndex: 2, lastLogTerm: 3 };
  expect<object>(gate.hello()).toEqual({
    ...hello,
    ...last,
    backupWriter: null,
    hasLostEntries: false,
    sharedFlags: [],
    wallMs: 0,
    leaderPriority: 50,
  });
  node.receive(2, appendEntries({ term: 4, prev: [2, 3], entries: [entryAt([3, 4])] }));
  expect<object>(gate.hello()).toMatchObject({ lastLogIndex: 3, lastLogTerm: 4 });
});

describe("hello validation", () => {
  const { gate } = gateWith(votersUpTo(3));
  const validate = (differences: Partial<Hello>) => gate.validateHello(greeting(differences));

  test("accepts a member on its bound disk", () => expect(validate({})).toBeNull());

  test("checks the protocol version first", () => {
    expect(validate({ protocolVersion: 2, clusterId: clusterId("other") })).toEqual({
      code: "protocol_version",
      detail: "node 2 uses protocol 2, node 1 uses 1",
    });
  });

  test("refuses another cluster and this node's own id", () => {
    expect(validate({ clusterId: clusterId("other") })).toEqual({
      code: "foreign_cluster",
      detail:
        "node 2 belongs to cluster other, node 1 to c0ffee: they were not founded with the same " +
        "--cluster, --cluster-token and backup",
    });
    expect(validate({ nodeId: nodeId(1) })).toEqual({
      code: "impostor",
      detail: "two nodes run with the id 1",
    });
    expect(gate.validateHello(gate.hello())).toEqual({
      code: "impostor",
      detail: "the peer address points back to node 1",
    });
  });

  test("accepts an unknown node, which may have joined recently", () => {
    expect(gateWith(votersUpTo(3)).gate.validateHello(helloOf(4))).toBeNull();
  });

  test("refuses a removed node once its removal is committed", () => {
    const removed = [{ id: nodeId(4), diskId: diskOf(4) }];
    const { gate } = gateWith({ ...votersUpTo(3), removed });
    expect(gate.validateHello(helloOf(4))).toEqual({
      code: "removed",
      detail: "node 4 was removed from this cluster; ids cannot be reused",
    });
  });

  test("reports the removal to an outdated version before any other refusal", () => {
    const { gate } = gateWith({ ...votersUpTo(3), removed: [{ id: nodeId(4), diskId: null }] }, 1);
    expect(gate.validateHello(helloOf(4, { levelMax: 0 }))?.code).toBe("removed");
  });

  test("refuses a member on a different disk", () => {
    expect(validate({ diskId: replaced })).toEqual({
      code: "wiped",
      detail:
        "node 2 has a different disk from the one that the cluster recorded: " +
        "its votes and acknowledgements are lost",
    });
  });
});

describe("disk validation", () => {
  test("accepts any disk for an unbound member", () => {
    const { gate } = gateWith(unbound);
    // Incarnations are counted per disk, so a new disk starts again at a low number.
    expect(gate.validateHello(greeting({ incarnation: incarnation(7) }))).toBeNull();
    const restarted = greeting({ diskId: replaced, incarnation: incarnation(1) });
    expect(gate.validateHello(restarted)).toBeNull();
    expect(gate.validateHello(greeting({ incarnation: incarnation(6) }))).toBeNull();
  });

  test("refuses another disk only after the binding is committed", () => {
    const { gate, node } = gateWith(unbound);
    const entries = [entryAt([3, 4], votersUpTo(3))];
    node.receive(2, appendEntries({ term: 4, prev: [2, 3], entries }));
    const otherDisk = greeting({ diskId: replaced });
    expect(gate.validateDisk(otherDisk)).toBeNull();
    expect(gate.validateHello(otherDisk)).toBeNull();
    node.receive(2, appendEntries({ term: 4, prev: [3, 4], commit: 3 }));
    expect(gate.validateDisk(otherDisk)?.code).toBe("wiped");
    expect(gate.validateHello(otherDisk)?.code).toBe("wiped");
    expect(gate.validateDisk(greeting())).toBeNull();
  });
});

test.each([
  ["0.13.0+7115b8d", LEVEL_MIN, "0.13.0+7115b8d"],
  ["0.9.0", LEVEL_MIN, "0.9.0"],
  [null, LEVEL_MIN - 1, "an early release"],
])("a node of version %p and level %d is refused with the way out", (version, levelMax, named) => {
  expect(gateWith(votersUpTo(3)).gate.validateHello(greeting({ levelMax, version }))).toEqual({
    code: "protocol_version",
    detail:
      `node 2 runs ${named}, which is too old for node 1: upgrade it to 0.14.0 first, or stop ` +
      "all nodes of its release and start them with the new one",
  });
});

test.each(["0.14.0+b00c708", "0.100.0", "1.0.0", null])("version %p is accepted", (version) => {
  expect(gateWith(votersUpTo(3)).gate.validateHello(greeting({ version }))).toBeNull();
});

test("a node that cannot apply the commands of this cluster is refused", () => {
  const { gate } = gateWith(votersUpTo(3), LEVEL_MIN + 1);
  expect(gate.validateHello(greeting({ levelMax: LEVEL_MIN }))).toEqual({
    code: "protocol_version",
    detail: `node 2 is too old for this cluster, which uses command level ${LEVEL_MIN + 1}`,
  });
  expect(gate.validateHello(greeting({ levelMax: LEVEL_MIN + 1 }))).toBeNull();
});

// Node 4 is never a member, and node 1 is the one that decides.
test.each([
  { isNamed: false, members: [1, 2, 3], named: [], trusted: [] },
  { isNamed: false, members: [1, 2, 3], named: [2], trusted: [2, 4] },
  { isNamed: false, members: [2, 3], named: [], trusted: [] },
  { isNamed: false, members: [2, 3], named: [2], trusted: [2, 4] },
  { isNamed: true, members: [1, 2, 3], named: [], trusted: [4] },
  { isNamed: true, members: [1, 2, 3], named: [2], trusted: [2, 4] },
  { isNamed: true, members: [2, 3], named: [], trusted: [2, 3, 4] },
  { isNamed: true, members: [2, 3], named: [2], trusted: [2, 3, 4] },
])("decides whether a name identifies a peer: %j", ({ isNamed, members, named, trusted }) => {
  const namingOf = (id: number) => ({ name: `node-${id}`, listed: [] });
  const voters = votersUpTo(3)
    .voters.filter(({ id }) => members.includes(id))
    .map((one) => (named.includes(one.id) ? { ...one, name: namingOf(one.id).name } : one));
  const { gate } = gateWith({ ...votersUpTo(3), voters }, 0, isNamed ? namingOf(1) : undefined);
  const isTrusted = (id: number) => gate.trustsName(helloOf(id, { naming: namingOf(id) }));
  expect([2, 3, 4].filter(isTrusted)).toEqual(trusted);
});

test("a recovered survivor refuses a node that was added while it was down", () => {
  const removed = [2, 3].map((id) => ({ id: nodeId(id), diskId: diskOf(id) }));
  const recovered = { ...votersUpTo(1), removed };
  const added = helloOf(4, { diskId: diskOf(4) });
  const codeWith = (voters: Configuration) => gateWith(voters).gate.validateHello(added)?.code;
  expect(codeWith(recovered)).toBe("foreign_cluster");
  const learner = { id: nodeId(4), peerAddress: "node-4:9080", diskId: null, stays: false };
  expect(codeWith({ ...recovered, learners: [learner] })).toBeUndefined();
  // With a second voter, a node can have joined without this one's knowledge.
  expect(codeWith({ ...votersUpTo(2), removed: removed.slice(1) })).toBeUndefined();
});
