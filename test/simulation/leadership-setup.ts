/** What the quick and the slow tests of `leadership` share. */
import { simulate } from "../../src/simulation/cluster/simulation";
import { DEFAULT_TIMING } from "../checker/conditions";
import { inspect } from "../support/inspect";

export function start(options = {}) {
  const kit = simulate({ seed: 1, nodes: 3, timing: DEFAULT_TIMING, ...options });
  const leader = kit.leader();
  kit.run(2000);
  return { kit, leader, followers: kit.others(leader) };
}

export const termOf = (node) => inspect(node).context.currentTerm;
