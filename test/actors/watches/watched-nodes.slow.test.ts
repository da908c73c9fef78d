/** Watches in a simulated cluster: start revisions and consistency between nodes. */
import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation";
import { below, formatMessage, one } from "./watching";

/** Starts a watch on a node and collects its messages. */
function watchOn(node, spans, from = null) {
  const messages = [];
  const began = [];
  const request = { spans, from, wantsPrevious: false };
  const sink = (message) => messages.push(formatMessage(message)) > 0;
  node.running.actor.handle.watch(request, 1000, sink, (end) =>
    began.push(end instanceof Error ? end.code : "began"),
  );
  return { began, messages };
}

test("a watch starts after all acknowledged writes and can resume on any node", () => {
  const sim = simulate({ seed: "watches", nodes: 3 });
  const leader = sim.leader();
  sim.until(() => leader.running.projection.level > 0);
  const [follower, other] = sim.others(leader);
  for (const value of ["1", "2", "3"]) sim.set("a", value).wait();
  const now = watchOn(follower, [one("a")]);
  const past = watchOn(other, [below("")], 2);
  const later = watchOn(other, [below("")], 5);
  sim.run(50);
  for (const value of ["4", "5"]) sim.set("a", value).wait();
  sim.run(200);
  expect(now).toEqual({ began: ["began"], messages: ["progress 3", "4 a=4", "5 a=5"] });
  const changes = past.messages.filter((words) => !words.startsWith("progress"));
  expect(changes).toEqual(["2 a=2", "3 a=3", "4 a=4", "5 a=5"]);
  expect(later.messages).toEqual(["5 a=5"]);
  sim.isolate(follower);
  expect(watchOn(follower, [one("a")], 4).began).toEqual(["began"]);
  const cutOff = watchOn(follower, [one("a")]);
  sim.run(3000);
  expect(cutOff.began).toEqual(["no_leader"]);
});

test("a watch promptly receives an isolated write made through another node", () => {
  const sim = simulate({ seed: "news", nodes: 3 });
  const leader = sim.leader();
  sim.until(() => leader.running.projection.level > 0);
  const { messages } = watchOn(sim.others(leader)[0], [one("a")]);
  sim.run(200);
  const delays = Array.from({ length: 21 }, (_, value) => {
    sim.run(200);
    sim.set("a", `${value}`).wait();
    const answeredMs = sim.nowMs;
    sim.until(() => messages.at(-1).endsWith(`a=${value}`));
    return sim.nowMs - answeredMs;
  });
  expect(delays.toSorted((one, other) => one - other)[10]).toBeLessThan(2);
});
