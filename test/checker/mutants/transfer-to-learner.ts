import type { NodeId } from "../../../src/model/types";
import { inspect } from "../../support/inspect";
import { TRANSFER_TARGET } from "../check-names";
import { addLearner } from "./growing";
import { type Mutant, ruleOn } from "./mutant";

export const transferToLearner: Mutant = {
  id: "transfer-to-learner",
  bug: "Leadership is transferred to a learner, for which nobody may vote.",
  source: "databendlabs/openraft#1805, etcd-io/etcd#11326",
  caughtBy: [TRANSFER_TARGET],
  guards: { hasTransferTarget: ({ event }) => "to" in event && event.to !== null },
  actions: {
    beginTransfer: ruleOn(["transfer.requested"], ({ leadership }, { to }) => ({
      context: { leadership: leadership && { ...leadership, transferTo: to as NodeId } },
    })),
  },
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      const { id: to } = addLearner(kit);
      const { process, running } = kit.leader();
      run.cluster.act(() =>
        process.run(() => inspect(running)?.raft.step({ type: "transfer.requested", to })),
      );
      kit.run(500);
    },
  },
};
