/** All disks are reverted to copies that were taken at different times. */
import { expect, test } from "bun:test";
import { FORK_FILE } from "../../src/store/directory/fork-marker";
import { playRandomRevert } from "../checker/last-copies";
import { recoverNode } from "../checker/recovery";
import { REVERTS, Revert } from "../checker/reverts";
import { CopiedFiles, salvageNow } from "../store/salvage/copied-files";

test.each(Object.keys(REVERTS))("only the newest copy stops: %s", (name) => {
  for (const seed of "12") expect(() => REVERTS[name](seed)).not.toThrow();
});

test.each(Array.from({ length: 40 }, (_, at) => `${at + 1}`))(
  "after a random revert, each node stops or has the cluster's data: seed %s",
  (seed) => expect(() => playRandomRevert(seed)).not.toThrow(),
);

test.each([3, 5])("a marked directory among %i can be salvaged and recovered", (nodes) => {
  const revert = new Revert("1", nodes, ["write"]);
  const { lastValue, newest, older, sim } = revert;
  revert.startOlderFirst(["write"]);
  revert.checkNewestHasStopped();
  const { damage, state, warnings } = salvageNow([CopiedFiles.of(newest.disk)]);
  expect([damage, state.revision, warnings]).toEqual([[], 8, [expect.stringContaining(FORK_FILE)]]);

  const lastRevision = sim.leader().running.projection.revision;
  for (const node of older) sim.kill(node);
  recoverNode(sim, newest);
  sim.boot(newest);
  expect(sim.get("key", { on: sim.leader() }).wait().value.text).toBe(lastValue);
  expect(newest.running.projection.revision).toBeGreaterThan(lastRevision);
});
