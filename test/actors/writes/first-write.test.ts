/** A cluster enables its features before its first write, unless an older member prevents it. */

import { expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { LEVEL_MAX } from "../../../src/model/levels";
import { simulate } from "../../../src/simulation";
import { EarlierVersion } from "../../checker/environment/earlier-version";

const key = textToKey("first");

/** Writes twice through `on`, and checks that every running node has both versions. */
function expectHistory(sim, on) {
  const { revision } = sim.set("first", "1", { on }).wait();
  sim.set("first", "2", { on }).wait();
  sim.run(200);
  for (const { running } of sim.nodes.filter((node) => node.running)) {
    expect(running.projection.level).toBe(LEVEL_MAX);
    expect(running.projection.changes.oldestRevision).toBeLessThanOrEqual(revision);
    expect(running.projection.get(key, revision)?.value).toEqual({ kind: "text", text: "1" });
  }
}

test.each([1, 3, 5])("the first write to %d nodes is in the history", (nodes) => {
  for (let on = 1; on <= nodes; on++) expectHistory(simulate({ seed: on, nodes }), on);
});

test("an absent founding member does not delay the first write, and can join later", () => {
  const sim = simulate({ seed: "majority", nodes: 3 });
  sim.kill(3);
  expectHistory(sim, 1);
  sim.boot(3);
  sim.until(() => sim.textAt(3, "first") === "2");
});

test("many first writes share one entry that raises the level", () => {
  const sim = simulate({ seed: "many", nodes: 3 });
  const writes = Array.from({ length: 30 }, (_, at) => sim.set(`${at}`, "x", { on: (at % 3) + 1 }));
  const indexes = writes.map((write) => write.wait().index);
  const { log } = sim.leader().running;
  const commands = log.read(1, Math.max(...indexes), 1e9).filter(({ kind }) => kind === "command");
  expect(commands).toHaveLength(31);
  expect(commands[0].index).toBeLessThan(Math.min(...indexes));
});

test("writes do not wait for a member of an earlier version, which stays a member", () => {
  for (let seed = 1; seed <= 4; seed++) {
    const sim = simulate({ seed, nodes: 3, ...new EarlierVersion(1).recipe({}) });
    sim.set("first", "1").wait();
    // After a restart the state looks empty until the log is applied.
    for (const id of [1, 2, 3]) sim.kill(id);
    for (const id of [2, 3]) sim.boot(id);
    sim.set("first", "2", { on: 2 }).wait();
    sim.boot(1);
    sim.until(() => sim.textAt(1, "first") === "2");
    expect(sim.nodes.map(({ running }) => running.projection.level)).toEqual([0, 0, 0]);
  }
});

test("the first write after the upgrade of a single node is in the history", () => {
  const earlier = new EarlierVersion(1);
  const sim = simulate({ seed: "upgrade", nodes: 1, ...earlier.recipe({}) });
  sim.set("old", "1").wait();
  expect(sim.node(1).running.projection.level).toBe(0);
  sim.kill(1);
  earlier.upgrade(sim.node(1));
  sim.boot(1);
  expectHistory(sim, 1);
});
