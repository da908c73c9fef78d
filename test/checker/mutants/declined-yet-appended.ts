import { appendProposals, declineProposals } from "../../../src/machines/raft/leader";
import { LOG_ORDER } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const declinedYetAppended: Mutant = {
  id: "declined-yet-appended",
  bug: "A rejected write is appended anyway, and is also retried elsewhere.",
  source: "jepsen.io jetcd-0.8.2, CurvineIO/curvine#676",
  caughtBy: [LOG_ORDER],
  actions: {
    appendProposals: ruleOn(["client.proposed"], (context, event) => {
      const { effects: declined = [] } = declineProposals(context, event);
      const { effects = [], ...appended } = appendProposals(context, event);
      return { ...appended, effects: [...declined, ...effects] };
    }),
  },
};
