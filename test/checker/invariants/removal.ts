import { configurationAt } from "../../../src/machines/raft/context";
import { REMOVAL } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * A node stops as removed only after its removal is committed, and a removed leader steps down
 * at that point (Thesis §4.2.2).
 */
export const removal: Invariant = {
  name: REMOVAL,
  watch: ({ globalState }, violate) => ({
    onEnded({ id }, { kind }) {
      if (kind !== "removed") return;
      const isTrue = globalState.configuration?.removed.some((member) => member.id === id);
      if (!isTrue) violate(`node ${id} stops as removed but is still a member`);
    },
    onChanged({ id }, after, before) {
      if (after.leadership === null) return;
      if (after.commitIndex === before?.commitIndex && before.leadership !== null) return;
      const { voters } = configurationAt(after, after.commitIndex).configuration;
      // A leader elected under an uncommitted configuration must be a voter in it.
      const latest = after.configurations.at(-1)?.configuration.voters ?? [];
      const isIn = [...voters, ...latest].some((voter) => voter.id === id);
      if (!isIn) violate(`node ${id} is still the leader but is no longer a voter`);
    },
  }),
};
