import { configurationOf } from "../../../src/machines/raft/context";
import { membersOf } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { MATCH_INDEX } from "../check-names";
import type { Invariant } from "./invariant";

/** Returns a peer's current term, or its durable term if it is down. */
const termOf = ({ durableHardState, running }: SimulatedNode): number =>
  Math.max(durableHardState.term, inspect(running)?.context.currentTerm ?? 0);

/**
 * `matchIndex` covers only the leader's entries that are durable on the peer, and never
 * decreases within a term. A later leader may overwrite them before the acknowledgment arrives.
 * The commit rule checks that this commits nothing.
 */
export const matchIndexIsTrue: Invariant = {
  name: MATCH_INDEX,
  watch: ({ cluster, mayForget }, violate) => ({
    onChanged(node, after, before) {
      const { leadership } = after;
      if (leadership === null || leadership.matchIndex === before?.leadership?.matchIndex) return;
      const members = membersOf(configurationOf(after));
      for (const [id, match] of leadership.matchIndex) {
        if (!members.some((member) => member.id === id)) {
          violate(`leader ${node.id} has a matchIndex for ${id}, which is no longer a member`);
        }
        const peer = cluster.member(id);
        const known = before?.leadership?.matchIndex.get(id) ?? 0;
        if (after.currentTerm === before?.currentTerm && match < known) {
          violate(`leader ${node.id} lowers the matchIndex of ${id} from ${known} to ${match}`);
        }
        // The log of a replaced member is gone. Commits are checked against what it held.
        if (peer === null) continue;
        if (match === before?.leadership?.matchIndex.get(id) || mayForget(peer, match)) continue;
        if (termOf(peer) > after.currentTerm) continue;
        const { witness } = peer;
        if (match > witness.durableIndex) {
          violate(
            `leader ${node.id}: matchIndex ${match} of ${id} exceeds ${witness.durableIndex}`,
          );
        }
        if (witness.chainAt(match) !== node.witness.chainAt(match)) {
          violate(`leader ${node.id} has matchIndex ${match} for ${id}, but their logs differ`);
        }
      }
    },
  }),
};
