import { logIndex } from "../../../src/model/types";
import { extendChain } from "../../../src/simulation/node/log-tracker";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { STATE_MACHINE_SAFETY } from "../check-names";
import type { Invariant } from "./invariant";

/** States are compared at every multiple of this index. */
const STATE_HASH_EVERY = 8;

/**
 * All nodes apply the same entry at each index (Raft figure 3), and their state matches the
 * reference, whether it came from entries or from a snapshot.
 */
export const stateMachineSafety: Invariant = {
  name: STATE_MACHINE_SAFETY,
  watch: ({ fold, globalState, wrongCopies }, violate) => {
    const appliedChains: number[] = [];
    const checkState = (node: SimulatedNode) => {
      const { id, running } = node;
      if (running?.projection.hasUnfinishedEntry) return;
      if (!running || fold.isTrue(running.projection) || wrongCopies.has(node)) return;
      violate(`node ${id} has a wrong state after entry ${running.projection.appliedIndex}`);
    };
    return {
      onBooted: checkState,
      onChanged(node, { snapshot }, before) {
        if (snapshot !== before?.snapshot && !node.process.isOver) checkState(node);
      },
      onApplied(node, entry) {
        const { index } = entry;
        const { witness } = node;
        const chain = witness.chainAt(index);
        const before = witness.chainAt(logIndex(index - 1));
        if (chain === undefined || before === undefined || extendChain(before, entry) !== chain) {
          violate(`node ${node.id} applies entry ${index}, which is not in its log`);
        }
        const known = appliedChains[index] ?? globalState.committedChain(index) ?? chain;
        if (known !== chain) violate(`node ${node.id} applies a different entry at ${index}`);
        if (known !== undefined) appliedChains[index] = known;
        if (index % STATE_HASH_EVERY === 0) checkState(node);
      },
    };
  },
};
