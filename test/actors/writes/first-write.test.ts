/** A cluster enables its features before its first write. */

import { expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { LEVEL_MAX } from "../../../src/model/levels";
import { simulate } from "../../../src/simulation";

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
