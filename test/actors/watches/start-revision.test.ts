import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation";

test("a watch needs the leader only if it starts after the next revision, or from now", () => {
  const sim = simulate({ seed: 1, nodes: 3 });
  sim.set("key", "value").wait();
  sim.run(500);
  const [follower] = sim.others(sim.leader());
  const { actor, projection } = follower.running;
  sim.isolate(follower);
  const started = [];
  const { revision } = projection;
  for (const from of [revision, revision + 1, revision + 2, null]) {
    const done = (result) => result instanceof Error || started.push(from);
    actor.handle.watch({ spans: [{ key: "", end: "" }], from }, 1000, () => true, done);
  }
  sim.run(20);
  expect(started).toEqual([revision, revision + 1]);
});
