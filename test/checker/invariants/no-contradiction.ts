import { NO_CONTRADICTION } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * No node finds that a leader contradicts its log. A false alarm may end without a stop, so
 * `noUnexpectedStop` would miss it. No fault of a run forks the history, so there is no exemption.
 */
export const noContradiction: Invariant = {
  name: NO_CONTRADICTION,
  watch: (_, violate) => ({
    onReceived({ id, running }) {
      const contradiction = running?.actor.parts.forkCheck.contradiction;
      if (contradiction) violate(`node ${id} reports that ${contradiction.evidence}`);
    },
  }),
};
