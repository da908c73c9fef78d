/** A run is exempt from progress only if no majority of its healthy voters is within the limits. */
import { expect, test } from "bun:test";
import { MEGABIT } from "../checker/conditions";
import { checkLiveness } from "../checker/liveness/liveness";
import { lacksTimelyMajority } from "../checker/liveness/timing-limits";
import { playScript, type Stage } from "../checker/mutants/script";
import { type Hardware, onSlowHardware } from "../checker/mutants/slow-hardware";

const play = (hardware: Hardware, nodes: number, story: (stage: Stage) => void) =>
  playScript(onSlowHardware(hardware, nodes, story), "1", {});

test.each([
  [{ syncMs: 100, roundTripMs: 100, bytesPerMs: MEGABIT }, 3, 3, false],
  [{ syncMs: 101 }, 3, 3, true],
  [{ roundTripMs: 101 }, 3, 3, true],
  [{ bytesPerMs: MEGABIT - 1 }, 3, 3, true],
  [{ syncMs: 5000, hosts: [1] }, 3, 3, false],
  [{ syncMs: 5000, hosts: [1] }, 2, 3, true],
  [{ syncMs: 5000, hosts: [3] }, 2, 3, false],
  [{ roundTripMs: 1000 }, 1, 1, false],
])("%j with %d of %d voters healthy is exempt: %p", (hardware, healthy, nodes, isExempt) => {
  play(hardware, nodes, ({ kit, run }) => {
    expect(lacksTimelyMajority(run, kit.nodes.slice(0, healthy))).toBe(isExempt);
  });
});

test("an exempt run fails if the cluster does not recover", () => {
  play({ syncMs: 200 }, 3, ({ kit, run }) => {
    run.cluster.clock.schedule(1000, () => kit.cluster.network.partition([[1], [2], [3]]));
    expect(() => checkLiveness(run)).toThrow("a write on node");
    expect(run.exemptions.used).toContain("slowMajority");
  });
});
