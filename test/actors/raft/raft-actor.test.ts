import { expect, test } from "bun:test";
import { RaftActor } from "../../../src/actors/raft/raft.actor";
import { assert } from "../../../src/base/assert";
import { defaultWindow } from "../../../src/machines/raft/progress";
import { raftMachine } from "../../../src/machines/raft/raft.machine";
import type { FatalError } from "../../../src/model/errors";
import { logIndex, nodeId } from "../../../src/model/types";
import { diskOf, hardState, logOf, votersUpTo } from "../../machines/raft/raft-fixtures";
import { FakeClock } from "../../support/fake-clock";

test("a failing effect stops the node, and later effects do not run", () => {
  const clock = new FakeClock();
  const effects: string[] = [];
  const failures: FatalError[] = [];
  const raft = new RaftActor({
    clock,
    machine: raftMachine,
    watch: null,
    input: {
      id: nodeId(1),
      diskId: diskOf(1),
      peerAddress: null,
      timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 },
      window: defaultWindow,
      seed: "failing",
      hardState: hardState(3),
      log: logOf(1, 2, 3),
      configurations: [{ index: logIndex(0), configuration: votersUpTo(3) }],
      commitIndex: logIndex(3),
      lostEntries: null,
      snapshot: null,
    },
    runEffect: ({ type }) => {
      effects.push(type);
      assert(type !== "send", "this message cannot be written");
    },
    onConfigurations() {},
    onRoleChanged() {},
    onFailure: (error) => failures.push(error),
  });
  raft.start();
  // The error must not reach the caller, which might blame and close a link.
  clock.advance(10_000);
  raft.step({ type: "client.proposed", commands: [] });
  expect(effects).toEqual(["send"]);
  expect(failures.map(({ code, message }) => `${code}: ${message}`)).toEqual([
    "machine_failed: the Raft machine failed: this message cannot be written",
  ]);
});
