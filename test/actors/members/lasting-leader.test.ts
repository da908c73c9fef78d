/** When a node has led long enough to count as reliable again. */
import { expect, test } from "bun:test";
import { LastingLeader } from "../../../src/actors/members/lasting-leader";
import { PRIORITY_WAIT } from "../../../src/machines/raft/policy/automatic-transfer";
import { FakeClock } from "../../support/fake-clock";

test("each leadership is measured from its own start, however old the process is", () => {
  const clock = new FakeClock();
  const steps = [];
  const module = new LastingLeader(clock, { step: (event) => steps.push(event) });
  const lead = (leaderId: number | null, ms: number) => {
    module.onRoleChanged({ leaderId });
    clock.advance(ms);
  };
  lead(null, PRIORITY_WAIT.msMax);
  lead(2, PRIORITY_WAIT.msMax - 1);
  lead(3, PRIORITY_WAIT.msMax - 1);
  lead(3, 1);
  lead(2, 1);
  lead(null, 0);
  expect(steps).toEqual([{ type: "leader.lasted", node: 3 }]);
});
