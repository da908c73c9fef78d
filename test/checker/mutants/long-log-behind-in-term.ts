/**
 * Two nodes remain. One has the longer log and an old term. The other has a shorter log and a
 * higher term from a failed election. Only the first can win, and it must adopt that term first.
 */

import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { checkLiveness } from "../liveness/liveness";
import type { Script } from "./script";

const stateOf = (node: SimulatedNode) => inspect(node)?.raft.roleStatus.state;

export const longLogBehindInTerm: Script = {
  seedsMax: 10,
  play({ kit, run }) {
    const leader = kit.leader();
    kit.run(1000);
    const [loner, friend] = kit.others(leader);
    if (loner === undefined || friend === undefined) throw new Error("three nodes");
    // The loner becomes candidate with its friend's pre-vote, but its RequestVote arrives nowhere.
    kit.partition([loner, friend], [leader]);
    kit.pause(leader);
    kit.until(() => [loner, friend].some((node) => stateOf(node) === "preCandidate"));
    kit.until(() => [loner, friend].some((node) => stateOf(node) === "candidate"));
    const ahead = stateOf(loner) === "candidate" ? loner : friend;
    const behind = ahead === loner ? friend : loner;
    kit.partition([leader, behind], [ahead]);
    kit.resume(leader);
    kit.until(() => (ahead.durableHardState.term ?? 0) > (behind.durableHardState.term ?? 0));
    kit.losePower(ahead);
    kit.set("key", "kept", { on: behind }).wait();
    kit.run(200);
    kit.losePower(leader);
    kit.boot(ahead);
    checkLiveness(run, [ahead, behind]);
  },
};
