/** A named node keeps its data if a replacement is not the remedy. */
import { drainMicrotasks } from "bun:jsc";
import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation";
import { createForkMarker } from "../../../src/store/directory/fork-marker";
import { corruptions } from "../../checker/environment/corruptions";
import { FakeClock } from "../../support/fake-clock";

const ADVICE = "give the node's user read and write permission";

function stoppedFollower() {
  const lines: string[] = [];
  const sim = simulate({
    seed: 1,
    nodes: 3,
    named: true,
    onLogLine: (_, __, line) => lines.push(line),
  });
  sim.cluster.runMicrotasks = drainMicrotasks;
  sim.leader();
  sim.set("key", "value").wait();
  sim.run(2000);
  const [node] = sim.others(sim.leader());
  sim.kill(node);
  const restart = () => {
    sim.boot(node);
    sim.run(2000);
  };
  const forbid = (file: string) => {
    node.disk.onOperation = ({ name }) => {
      if (name === file) throw Object.assign(new Error(`EACCES: ${name}`), { code: "EACCES" });
      return null;
    };
  };
  return { forbid, lines, node, restart };
}

test("a forked node with a damaged identity does not replace itself", () => {
  const { node, restart } = stoppedFollower();
  createForkMarker(node.disk.mount(new FakeClock()));
  corruptions.identity(node);
  restart();
  expect(node.end).toMatchObject({ reason: { code: "history_forked" } });
});

test("a node that may not read its identity exits with advice", () => {
  const { forbid, node, restart } = stoppedFollower();
  forbid("identity.balsa");
  restart();
  expect(node.end.reason.code).toBe("data_unreadable");
  expect(node.end.reason.message).toContain(ADVICE);
});

test("a damaged node that may not record its replacement logs advice", () => {
  const { forbid, lines, node, restart } = stoppedFollower();
  corruptions.identity(node);
  forbid("damage-pending");
  restart();
  expect(lines.find((line) => line.includes("does not replace itself"))).toContain(ADVICE);
});

test("a node that may not read the times of revisions starts, and logs advice", () => {
  const { forbid, lines, node, restart } = stoppedFollower();
  forbid("revision-times");
  restart();
  expect(node.end).toBeNull();
  expect(lines.find((line) => line.includes("times of revisions"))).toContain(ADVICE);
});
