import { READ_INDEX } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * "the leader saves its current commitIndex" as the read index once it has committed an entry
 * of its own term, and confirms it by "a new round of heartbeats", issued afterwards (Thesis §6.4).
 */
export const readIndexRule: Invariant = {
  name: READ_INDEX,
  watch: (_, violate) => ({
    onChanged(node, { commitIndex, currentTerm, leadership }, before) {
      if (leadership === null || leadership.waitingReads === before?.leadership?.waitingReads) {
        return;
      }
      const earlier = before?.currentTerm === currentTerm ? before.leadership : null;
      const waiting = new Set(leadership.waitingReads.map(({ read }) => read));
      for (const { read, token } of earlier?.waitingReads ?? []) {
        // A read that waited for the term's first commit needs the next round.
        const required = token?.round ?? (earlier?.round ?? 0) + 1;
        if (waiting.has(read) || leadership.quorumRound >= required) continue;
        violate(`leader ${node.id} completes read ${read} before round ${required} is confirmed`);
      }
      const known = new Set(earlier?.waitingReads.map(({ token }) => token));
      for (const { read, token } of leadership.waitingReads) {
        if (token === null || known.has(token)) continue;
        const { readIndex, round } = token;
        if (round <= (earlier?.round ?? 0)) {
          violate(`leader ${node.id} confirms read ${read} with the earlier round ${round}`);
        }
        if (readIndex !== commitIndex) {
          violate(`leader ${node.id} reads at ${readIndex} with commit index ${commitIndex}`);
        }
        if (node.witness.termAt(readIndex) !== currentTerm) {
          violate(`leader ${node.id} uses read index ${readIndex} from an earlier term`);
        }
      }
    },
  }),
};
