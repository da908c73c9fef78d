import { stepDown } from "../../../src/machines/raft/leadership";
import { append } from "../../../src/machines/raft/log-shape";
import { indexPlus } from "../../../src/model/types";
import { type Mutant, rule } from "./mutant";

export const writtenInAnotherTerm: Mutant = {
  id: "M27",
  bug: "A deposed leader writes its pending entries under the new term.",
  source: "hashicorp/raft#695, camunda/camunda#5360, camunda/camunda#6346, redpanda#3003",
  caughtBy: ["I4", "I8", "I1"],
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
