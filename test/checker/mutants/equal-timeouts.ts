import { PROGRESS } from "../check-names";
import { type Mutant, rule } from "./mutant";

const fixedTimeout = rule(({ timing }) => ({
  context: { electionDelayMs: timing.electionTimeoutMs },
}));

export const equalTimeouts: Mutant = {
  id: "equal-timeouts",
  bug: "All nodes draw the same election timeouts, and split the vote again and again.",
  source: "hashicorp/raft@cda1ee8",
  caughtBy: [PROGRESS],
  actions: {
    drawElectionTimeout: fixedTimeout,
    drawPreVoteTimeout: fixedTimeout,
  },
  // With randomized timeouts, the first election succeeds even on identical machines.
  script: {
    seedsMax: 2,
    play({ kit, run }) {
      for (const node of kit.nodes) node.disk.syncDelayMs = () => 1;
      const { electionTimeoutMs } = run.scenario.setup.timing;
      const ms = ATTEMPTS_MAX * 2 * electionTimeoutMs;
      if (run.cluster.runUntil(() => run.cluster.leader() !== null, ms)) return;
      run.cluster.violate(PROGRESS, `nobody is elected within ${ms} ms`);
    },
  },
};

/** Longest election timeouts until somebody leads. */
const ATTEMPTS_MAX = 1;
