/** The slow cases of `run.test.ts`. */
import { describe, expect, test } from "bun:test";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { parseLink } from "../../../src/ui/playground/engine/link";
import { DEFAULT_PLAN, NODE_ACTIONS, PlanError } from "../../../src/ui/playground/engine/plan";
import { sceneOf } from "../../../src/ui/playground/engine/scene";
import { startRun } from "../../../src/ui/playground/lessons/index";
import { EVENTFUL_LINK, playLesson, playLink, sentencesOf } from "./playing";

describe("a run", () => {
  async function playInSlices(fragment) {
    const { atUs, plan } = parseLink(fragment);
    const run = await startRun(plan);
    while (run.nowUs < atUs) await run.step(Math.min(3333, atUs - run.nowUs));
    run.close();
    return run;
  }

  test("has the same trace and steps however time is sliced", async () => {
    const whole = await playLink(EVENTFUL_LINK);
    expect(sentencesOf(whole)).toContain("installs the snapshot");
    expect(whole.world.clients.requests.at(-1).result).toBe("x=3");

    const sliced = await playInSlices(EVENTFUL_LINK);
    expect(sliced.world.trace.value).toBe(whole.world.trace.value);
    expect(sliced.world.steps.kept).toEqual(whole.world.steps.kept);
    const other = await playLink("seed=8&at=4600000");
    expect(other.world.trace.value).not.toBe(whole.world.trace.value);
  });

  test("steps back through every prompt, also through two of one instant", async () => {
    const prompts = [];
    let run = await playLesson(parseLink("lesson=replication").plan, ({ prompt }) =>
      prompts.push(prompt.button),
    );
    const revisited = [];
    while (run.answered > 0) {
      const { atUs, plan } = run.previous;
      const earlier = await startRun(plan);
      await earlier.advance(atUs);
      earlier.close();
      expect(earlier.nowUs < run.nowUs || earlier.answered < run.answered).toBe(true);
      if (earlier.prompt !== null) revisited.unshift(earlier.prompt.button);
      run = earlier;
    }
    expect(revisited).toEqual(prompts);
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

  test("stays safe under random actions, and explains them", async () => {
    for (const seed of [1, 2, 3]) {
      const run = await playRandomly(seed, []);
      expect(run.world.steps.kept.filter(({ tone }) => tone === "unsafe")).toEqual([]);
    }
  });
});
