/** The slow cases of `last-copy.test.ts`. */

import { describe, expect, spyOn, test } from "bun:test";
import { ForkCheck } from "../../src/actors/raft/fork-check";
import { checkLastCopies, markDiverged, OUTRUN, playDivergedCopy } from "../checker/last-copies";
import { Revert } from "../checker/reverts";
import { keptOn, salvageKept } from "./last-copy-setup";

describe("the newest copy starts after the others have compacted their logs", () => {
  test("and keeps its files if it loses power at any step of the installation", () => {
    const ahead = ["write", "snapshot", "write", "snapshot", "write"];
    // As below the level of term IDs, the snapshot neither proves nor contradicts anything.
    using _ = spyOn(ForkCheck.prototype, "admitsSnapshot").mockReturnValue(true);
    let step = 0;
    for (let hasCrashed = true; hasCrashed; step++) {
      const revert = new Revert(`${step}`, 3, ahead, checkLastCopies);
      const { newest, sim } = revert;
      let remaining = Number.POSITIVE_INFINITY;
      hasCrashed = false;
      newest.diskFault = ({ kind, name }) => {
        if (kind === "rename" && name.includes(".received")) remaining = step;
        if (hasCrashed || !["rename", "syncDirectory"].includes(kind) || remaining-- > 0)
          return null;
        hasCrashed = true;
        return { kind: "crash" };
      };
      revert.startOlderFirst([...OUTRUN, "restart"]);
      newest.diskFault = () => null;
      sim.boot(newest);
      revert.perform(["write", "snapshot", "write", "snapshot"]);
      expect(salvageKept(newest)).toBe(16);
    }
    expect(step).toBeGreaterThan(5);
  });
});

test("repeated divergences keep the first set, and none that the leader has supplied", () => {
  const revert = playDivergedCopy("1");
  const { newest, sim } = revert;
  const first = keptOn(newest);
  const counts = [1, 2, 3].map(() => {
    revert.perform(OUTRUN);
    sim.kill(newest);
    markDiverged(newest);
    sim.boot(newest);
    sim.run(3000);
    return new Set(keptOn(newest).map((name) => name.split("-")[2])).size;
  });
  // The first repair needed no snapshot, so nothing names the source of the second set.
  expect(counts).toEqual([2, 2, 2]);
  expect(keptOn(newest)).toEqual(expect.arrayContaining(first));
});
