/** How the Raft actor orders its steps, reports changes, and stops after a failure. */
import { describe, expect, test } from "bun:test";
import { RaftActor } from "../../../src/actors/raft/raft.actor";
import { defaultWindow } from "../../../src/machines/raft/progress";
import { raftMachine } from "../../../src/machines/raft/raft.machine";
import { FatalError } from "../../../src/model/errors";
import { timing } from "../../machines/machine-driver";
import {
  accepted,
  appendEntries,
  diskOf,
  entryAt,
  hardState,
  logOf,
  preVoteReply,
  requestVoteReply,
  votersUpTo,
} from "../../machines/raft/raft-fixtures";
import { FakeClock } from "../../support/fake-clock";

/** Node 1 of three, in term 3 with three entries. `hooks` run inside the actor's callbacks. */
function hosting(machine = raftMachine) {
  const clock = new FakeClock();
  const calls: string[] = [];
  const failures: FatalError[] = [];
  const hooks: Record<string, () => void> = {};
  const record = (hook: string, detail: string) => {
    calls.push(detail);
    hooks[hook]?.();
  };
  const raft = new RaftActor({
    ...{ clock, machine },
    input: {
      ...{ id: 1, diskId: diskOf(1), peerAddress: null, timing, window: defaultWindow },
      ...{ seed: "host", hardState: hardState(3), log: logOf(1, 2, 3), commitIndex: 3 },
      configurations: [{ index: 0, configuration: votersUpTo(3) }],
      ...{ lostEntries: null, snapshot: null },
    },
    watch: { raft: () => hooks.watch?.() ?? null },
    runEffect: ({ type }) => record("effect", type),
    onConfigurations: () => record("configurations", "configurations"),
    onRoleChanged: (after, before, cause) =>
      record("role", `role: ${before.state} to ${Object.values(after).map(String)} by ${cause}`),
    onFailure: (error) => failures.push(error),
  });
  raft.start();
  const link = (id: number) => ({ incarnation: 1, diskId: diskOf(id) });
  const receive = (from: number, message) =>
    raft.step({ type: "received", from, ...link(from), message });
  const meet = (peer: number) =>
    raft.step({
      type: "peer.met",
      peer,
      ...link(peer),
      lastLogIndex: 3,
      lastLogTerm: 3,
      peerAddress: null,
    });
  const append = (facts = {}, from = 2) =>
    receive(from, appendEntries({ term: 3, prev: [3, 3], commit: 3, ...facts }));
  return { append, calls, clock, failures, hooks, meet, raft, receive };
}

const reconfiguring = { term: 4, entries: [entryAt([4, 4], votersUpTo(3))] };
const throwing = (error: unknown) => () => {
  throw error;
};

describe.each(["watch", "effect", "configurations", "role", "machine"])(
  "a failing %s",
  (source) => {
    const fatal = new FatalError("log_corrupted", "broken", { nextStep: "none" });

    test.each([[fatal], [new Error("broken")], ["broken"]])("stops the actor once: %#", (error) => {
      const actions = source === "machine" ? { adoptTerm: throwing(error) } : {};
      const { append, calls, clock, failures, hooks } = hosting(raftMachine.provide({ actions }));
      let callsAtFailure = 0;
      hooks[source] = () => {
        callsAtFailure = calls.length;
        append({ term: 5 });
        throw error;
      };
      append(reconfiguring);
      append({ term: 6 });
      clock.advance(10 * timing.electionTimeoutMs);
      expect(calls).toHaveLength(callsAtFailure);
      expect(failures).toHaveLength(1);
      if (error === fatal) expect(failures[0]).toBe(fatal);
      else {
        const { cause, code, message } = failures[0];
        expect([cause, code, message]).toEqual([
          error,
          "machine_failed",
          "the Raft machine failed: broken",
        ]);
      }
    });
  },
);

test("a stopped actor drops its effects, events and timers, and reports no failure", () => {
  for (const alsoThrows of [false, true]) {
    const { append, calls, clock, failures, hooks, raft } = hosting();
    hooks.effect = () => {
      raft.stop();
      if (alsoThrows) throw new Error("the log is closed");
    };
    append(reconfiguring);
    append({ term: 5 });
    expect([calls.length, failures, clock.pending, raft.context.currentTerm]).toEqual([
      1,
      [],
      0,
      4,
    ]);
  }
});

test("an event that an effect causes runs after all effects and reports of the step", () => {
  const [nested, sequential] = [hosting(), hosting()];
  nested.hooks.effect = () => {
    delete nested.hooks.effect;
    nested.append({ term: 5 }, 3);
  };
  nested.append(reconfiguring);
  sequential.append(reconfiguring);
  sequential.append({ term: 5 }, 3);
  expect(nested.calls).toEqual(sequential.calls);
  expect(nested.calls.at(-1)).toBe(
    "role: follower to follower,5,3,null by AppendEntries from node 3",
  );
});

test("a configuration is reported when it is appended and when it is committed", () => {
  const { append, calls, raft } = hosting();
  const reports = (facts: object) => {
    append({ term: 4, ...facts });
    raft.step({ type: "hardState.durable", hardState: hardState(4) });
    return calls.splice(0).filter((call) => call === "configurations").length;
  };
  const prev = [4, 4];
  const steps = [{}, reconfiguring, { prev }, { prev, commit: 4 }, { prev, commit: 4 }];
  expect(steps.map(reports)).toEqual([0, 1, 0, 1, 0]);
});

test("each change of the role status is reported once, and the getters follow it", () => {
  const { append, calls, clock, hooks, meet, raft, receive } = hosting();
  const after = (action: () => unknown) => {
    action();
    const reports = calls.splice(0).filter((call) => call.startsWith("role"));
    return [raft.role, raft.route, raft.hasLeader, raft.isServing, ...reports];
  };
  expect(after(() => [2, 3].map(meet))).toEqual(["Follower", null, expect.any(Boolean), false]);
  expect(after(() => [append(), append()])).toEqual([
    ...["Follower", 2, true, false],
    "role: follower to follower,3,2,null by AppendEntries from node 2",
  ]);
  expect(after(() => append({ term: 4 })).at(-1)).toContain("follower,4,2,null");
  const timeOut = () => {
    while (raft.role === "Follower") clock.fireNext();
  };
  expect(after(timeOut).slice(0, 4)).toEqual(["Candidate", null, false, false]);
  expect(after(() => receive(2, preVoteReply(5, true)))).toEqual([
    ...["Candidate", null, false, false],
    "role: preCandidate to candidate,5,null,null by PreVoteReply from node 2",
  ]);
  receive(2, requestVoteReply(5, true));
  hooks.watch = () => "a reason";
  const persist = () => raft.step({ type: "hardState.durable", hardState: hardState(5, 1) });
  expect(after(persist)).toEqual([
    ...["Leader", "here", true, true],
    "role: candidate to leader,5,1,null by a reason",
  ]);
  delete hooks.watch;
  receive(2, accepted({ term: 5, match: 4 }));
  expect(after(() => raft.step({ type: "transfer.requested", to: 2 }))).toEqual([
    ...["Leader", null, true, false],
    "role: leader to leader,5,1,2 by transfer.requested",
  ]);
});

test("the leader's lease ends exactly one election timeout after its last message", () => {
  const { append, clock, raft } = hosting();
  for (let count = 0; count < 5; count++) {
    append();
    clock.advance(timing.electionTimeoutMs - 1);
    expect([raft.hasLeader, clock.pending]).toEqual([true, 1]);
  }
  clock.advance(1);
  expect(raft.hasLeader).toBe(false);
});
