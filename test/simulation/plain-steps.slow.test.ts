/** The fast path must do exactly what XState does with the same chart. */
import { describe, expect, test } from "bun:test";
import { createMachine, transition } from "xstate";
import { NO_UPDATE, updated } from "../../src/machines/raft/context";
import { FastPath } from "../../src/machines/raft/fast-path";
import { raftMachine } from "../../src/machines/raft/raft.machine";
import { action, actionOn, findRule } from "../../src/machines/raft/setup";
import { drawScenario } from "../checker/draw-scenario";
import { Run } from "../checker/run";
import { cutAt } from "../checker/shrink";

/** Virtual duration of each run. */
const DURATION_MS = 2000;

/** The marked transitions, with the rule of each. */
const MARKED = {
  "follower.leased AppendEntries": "receiveEntries",
  "follower.leased log.durable": "acknowledgeDurable",
  "leader.serving AppendEntriesReply": "receiveReply",
  "leader.serving client.proposed": "appendProposals",
  "leader.serving client.readRequested": "requestRead",
  "leader.serving commitNotification.due": "notifyCommit",
  "leader.serving log.durable": "countOwnDisk",
};

const noTimers = { restart() {} };

const nameOf = ({ value }, event) =>
  `${Object.entries(value).flat().join(".")} ${event.message?.type ?? event.type}`;

/** Runs a cluster and calls `onStep` for every event that takes the fast path. */
function forEachFastStep(seed, onStep) {
  const fastPath = FastPath.of(raftMachine);
  const watch = () => {
    let before = null;
    return {
      compaction() {},
      connection() {},
      acceptance() {},
      raft(after, cause) {
        const isEvent = before !== null && typeof cause !== "string";
        if (isEvent && fastPath.step(before, cause, noTimers)) onStep(before, cause, after);
        before = after;
        return null;
      },
    };
  };
  new Run(cutAt(drawScenario(seed), DURATION_MS), { watch }).carryOut();
}

/** The state, context, effects and timer operations that the fast path produces. */
function byFastPath(machine, { value, context }, event) {
  const timers = [];
  const restart = () => timers.push("cancel", `set ${context.timing.electionTimeoutMs}`);
  const update = FastPath.of(machine).step({ value, context }, event, { restart });
  if (update === null) return null;
  return { value, context: updated(context, update), effects: update.effects ?? [], timers };
}

/** The same four results from XState. Any other kind of action fails the test. */
function byChart(machine, { value, context }, event) {
  const [after, actions] = transition(machine, machine.resolveState({ value, context }), event);
  const [effects, timers] = [[], []];
  for (const { type, params } of actions) {
    if (type === "xstate.emit") effects.push(params.event);
    else if (type === "xstate.cancel") timers.push("cancel");
    else if (type !== "xstate.raise") throw new Error(`unexpected action ${type}`);
    else if (params.delay !== undefined) timers.push(`set ${params.delay}`);
  }
  return { value: after.value, context: after.context, effects, timers };
}

test.each(["steps-1", "steps-3", "steps-5"])(
  "the fast path matches the chart in state, context, effects and timers, %s",
  (seed) => {
    const seen = new Set();
    let compared = 0;
    forEachFastStep(seed, (before, event, after) => {
      const expected = byChart(raftMachine, before, event);
      expect(byFastPath(raftMachine, before, event)).toEqual(expected);
      expect([after.value, after.context]).toEqual([expected.value, expected.context]);
      seen.add(nameOf(before, event));
      compared += 1;
    });
    expect(compared).toBeGreaterThan(500);
    expect([...seen].sort()).toEqual(Object.keys(MARKED));
  },
);

describe("a machine with replaced rules", () => {
  const samples = new Map();
  /** A state and an event from a real run that take the named transition. */
  function sampleOf(name) {
    if (samples.size === 0) {
      forEachFastStep("steps-1", (state, event) =>
        samples.set(nameOf(state, event), [state, event]),
      );
    }
    return samples.get(name);
  }
  const fastTransitionsOf = (implementations) => {
    const machine = raftMachine.provide(implementations);
    return Object.keys(MARKED).filter((name) => byFastPath(machine, ...sampleOf(name)) !== null);
  };

  test.each(Object.entries(MARKED))("runs its own rule on the fast path: %s", (name, rule) => {
    const effects = [{ type: "openRound", round: -1 }];
    const machine = raftMachine.provide({ actions: { [rule]: action(() => ({ effects })) } });
    const result = byFastPath(machine, ...sampleOf(name));
    expect(result.effects).toEqual(effects);
    expect(result).toEqual(byChart(machine, ...sampleOf(name)));
  });

  test("keeps the whole fast path if the replaced rule is unrelated", () => {
    expect(fastTransitionsOf({ guards: { mayCampaign: () => true } })).toEqual(Object.keys(MARKED));
  });

  test.each([
    ["deliver", { actions: { deliver: action(() => NO_UPDATE) } }, /AppendEntries/],
    ["isUntrusted", { guards: { isUntrusted: () => true } }, /AppendEntries/],
    ["isChallenge", { guards: { isChallenge: () => true } }, /AppendEntries/],
    ["hasLeft", { guards: { hasLeft: () => true } }, /^leader/],
    ["requestRead", { actions: { requestRead: () => {} } }, /readRequested/],
  ])("uses the chart where the fast path cannot run its %s", (_, implementations, affected) => {
    const unaffected = Object.keys(MARKED).filter((name) => !affected.test(name));
    expect(fastTransitionsOf(implementations)).toEqual(unaffected);
  });

  test("never gets a rule for an event type that the rule does not accept", () => {
    const rule = () => NO_UPDATE;
    expect(findRule(actionOn(["log.durable"], rule), "log.durable")).toBe(rule);
    expect(findRule(actionOn(["log.durable"], rule), "client.proposed")).toBeNull();
  });

  test("derives its fast path once", () => {
    const machine = raftMachine.provide({});
    expect(FastPath.of(machine)).toBe(FastPath.of(machine));
  });
});

test.each([
  ["must always be selected", { guard: "hasLeft" }, {}],
  ["must always be selected", {}, { on: { tick: {} } }],
  ["must have exactly one action", { actions: ["startReads", "forgetHeard"] }, {}],
  ["must keep the state", { target: ".other" }, {}],
  ["may only restart the state's timers", { target: ".steady" }, { entry: "forgetHeard" }],
])("unsuitable mark %# is rejected: the transition %s", (message, fields, steady) => {
  const tick = { actions: "startReads", meta: { fastIn: "role.steady" }, ...fields };
  const role = { initial: "steady", states: { steady, other: {} }, on: { tick } };
  const config = { id: "raft", initial: "role", states: { role } };
  expect(() => FastPath.of(createMachine(config, raftMachine.implementations))).toThrow(message);
});
