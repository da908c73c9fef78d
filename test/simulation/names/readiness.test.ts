/** A ready node permits stopping the next one. */
import { expect, test } from "bun:test";
import { founded } from "./stage";

test("a replaced node is ready only once it votes", () => {
  const { a, b, c, stage, three } = founded("1");
  a.wipe();
  stage.boot(a);
  stage.demand("a is ready", () => a.running?.actor.handle.status.notReadyReason() === null);
  expect(stage.isVoter(a)).toBe(true);
  const leader = stage.cluster.leader() ?? b;
  stage.kill(leader);
  stage.demand("a new leader", () => [a, b, c].some((node) => node === stage.cluster.leader()));
  stage.boot(leader);
  stage.settle(three);
});
