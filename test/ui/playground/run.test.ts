import { describe, expect, test } from "bun:test";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { formatLink, LINK_LENGTH_MAX, parseLink } from "../../../src/ui/playground/engine/link";
import {
  ACTIONS_MAX,
  DEFAULT_PLAN,
  NODE_ACTIONS,
  PlanError,
  RUN_US_MAX,
  SWITCHES,
} from "../../../src/ui/playground/engine/plan";
import { sceneOf } from "../../../src/ui/playground/engine/scene";
import { STEPS_KEPT } from "../../../src/ui/playground/engine/steps";
import { startRun } from "../../../src/ui/playground/lessons/index";
import { EVENTFUL_LINK, playLink, sentencesOf } from "./playing";

describe("a run", () => {
  async function playInSlices(fragment) {
    const { atUs, plan } = parseLink(fragment);
    const run = await startRun(plan);
    while (run.nowUs < atUs) await run.step(Math.min(3333, atUs - run.nowUs));
    run.close();
    return run;
  }

  test("is reproducible when a node resumes after its client has given up", async () => {
    const link = "seed=35&do=831459.pause.2,1220271.write.2.x.19,2243265.resume.2&at=2590849";
    const [whole, sliced] = [await playLink(link), await playInSlices(link)];
    expect(sliced.world.trace.value).toBe(whole.world.trace.value);
  });

  test("rewinds by replay, and a new action replaces the future", async () => {
    const run = await startRun(DEFAULT_PLAN);
    await run.step();
    const [firstUs, firstHash] = [run.nowUs, run.world.trace.value];
    await run.step();
    expect(run.world.steps.previousUs).toBe(firstUs);
    await run.act({ kind: "kill", node: 1 });

    const rewound = await startRun(run.plan);
    await rewound.advance(firstUs);
    expect(rewound.world.trace.value).toBe(firstHash);
    await rewound.act({ kind: "pause", node: 2 });
    expect(rewound.plan.actions).toEqual([{ atUs: firstUs, action: { kind: "pause", node: 2 } }]);
  });

  test("shows an election timer that reaches zero when the node times out", async () => {
    const run = await playLink("seed=3&at=600000");
    await run.act({ kind: "kill", node: run.world.leader });
    let before = sceneOf(run.world);
    const candidate = () => sceneOf(run.world).nodes.find(({ role }) => role === "pre-candidate");
    while (candidate() === undefined) {
      before = sceneOf(run.world);
      await run.advance(run.nowUs + 1000);
    }
    expect(before.nodes[candidate().id - 1].timer).toBeWithin(Number.MIN_VALUE, 0.01);
  });

  test("limits its steps, its actions and its duration", async () => {
    const run = await startRun(DEFAULT_PLAN);
    for (const id of run.world.ids) await run.act({ kind: "kill", node: id });
    while (run.plan.actions.length < ACTIONS_MAX) await run.act({ kind: "heal" });
    expect(run.world.steps.kept).toHaveLength(STEPS_KEPT);
    await expect(run.act({ kind: "heal" })).rejects.toThrow(`at most ${ACTIONS_MAX} actions`);
    await run.advance(2 * RUN_US_MAX);
    expect([run.nowUs, run.isOver]).toEqual([RUN_US_MAX, true]);
  });

  /** Plays random actions. Those that are impossible at their moment are skipped. */
  async function playRandomly(seed, switchedOff) {
    const random = new Seeded(`${seed}`);
    const pick = (list) => list[Math.floor(random.next() * list.length)];
    const run = await startRun({ ...DEFAULT_PLAN, seed, switchedOff });
    const kinds = [...NODE_ACTIONS, "restart", "write", "write", "read", "heal", "add"];
    for (let count = 0; count < 30; count++) {
      const action = { kind: pick(kinds), node: pick(run.world.ids), key: "x", value: `${count}` };
      await run.act(action).catch((error) => expect(error).toBeInstanceOf(PlanError));
      await run.advance(run.nowUs + random.next() * 200_000);
      expect(sceneOf(run.world).nodes).toHaveLength(run.world.ids.length);
    }
    run.close();
    expect(sentencesOf(run)).not.toMatch(/undefined|null|NaN/);
    return run;
  }

  test("survives random actions with every rule switched off", async () => {
    await playRandomly(4, SWITCHES);
  });
});

describe("a link", () => {
  test("is formatted as it was parsed", () => {
    for (const text of [EVENTFUL_LINK, "lesson=vote-once&off=vote-once&do=0.next&at=9"]) {
      expect(formatLink(parseLink(text))).toBe(text);
    }
  });

  test("can hold the longest run", () => {
    const action = { kind: "write", node: 5, key: "k".repeat(8), value: "v".repeat(8) };
    const actions = Array(ACTIONS_MAX).fill({ atUs: RUN_US_MAX, action });
    const link = { plan: { ...DEFAULT_PLAN, switchedOff: SWITCHES, actions }, atUs: RUN_US_MAX };
    expect(parseLink(formatLink(link))).toEqual(link);
  });

  const BAD = [
    ["x".repeat(LINK_LENGTH_MAX + 1), "longer than"],
    [`do=${Array(ACTIONS_MAX + 1).fill("0.heal")}`, "more than 300 actions"],
    ["%E0%A4%A", "not a field"],
    ["seed=1&seed=2", "appears twice"],
    ["seed=-1", "The seed must be"],
    ["nodes=1000", "3 or 5"],
    ["at=1e99", "A time must be"],
    [`at=${RUN_US_MAX + 1}`, "A time must be"],
    ["off=gravity", "not a rule"],
    ["lesson=constructor", "not a lesson"],
    ["lesson=lock&off=vote-once", "needs the rule"],
    ["do=5.explode.1", "not an action"],
    ["do=5.kill.1.2", "not an action"],
    ["do=5.kill.9", "A node must be"],
    ["do=5.write.1.<b>.1", "letters or digits"],
    ["do=5.heal,4.heal", "not in order"],
    ["do=5.kill.4&at=9", "no node 4"],
    ["do=5.cut.1.1&at=9", "two different nodes"],
    ["do=5.add&at=9", "Only a leader"],
    ["nodes=5&do=900000.add&at=900000", "at most 5 nodes"],
    ["do=5.next&at=9", "No lesson"],
  ];
  for (const [fragment, message] of BAD) {
    test(`is rejected with a message: ${fragment.slice(0, 32)}`, async () => {
      const error = await playLink(fragment).catch((error) => error);
      expect(error).toBeInstanceOf(PlanError);
      expect(error.message).toContain(message);
    });
  }
});
