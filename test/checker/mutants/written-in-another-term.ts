import { stepDown } from "../../../src/machines/raft/leadership";
import { append } from "../../../src/machines/raft/log-shape";
import { indexPlus } from "../../../src/model/types";
import { ELECTION_SAFETY, LEADER_APPEND_ONLY, STATE_MACHINE_SAFETY } from "../check-names";
import { type Mutant, rule } from "./mutant";

export const writtenInAnotherTerm: Mutant = {
  id: "written-in-another-term",
  bug: "A deposed leader writes its pending entries under the new term.",
  source: "hashicorp/raft#695, camunda/camunda#5360, camunda/camunda#6346, redpanda#3003",
  caughtBy: [LEADER_APPEND_ONLY, STATE_MACHINE_SAFETY, ELECTION_SAFETY],
  actions: {
    stepDown: rule((context) => {
      const { currentTerm: term, generation } = context;
      const firstIndex = indexPlus(context.log.lastIndex, 1);
      const log = append(context.log, [{ term, byteLength: 32 }]);
      const drafts = [{ kind: "noop" }] as const;
      const late = { type: "appendDrafts", term, firstIndex, drafts, generation } as const;
      const { context: left, effects = [] } = stepDown(context);
      return { context: { ...left, log }, effects: [...effects, late] };
    }),
  },
};
