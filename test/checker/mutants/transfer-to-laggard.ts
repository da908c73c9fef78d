import { NO_UPDATE } from "../../../src/machines/raft/context";
import { PLANNED_TRANSFER, TRANSFER_TARGET } from "../check-names";
import { type Mutant, rule } from "./mutant";

export const transferToLaggard: Mutant = {
  id: "transfer-to-laggard",
  bug: "Leadership is transferred to a server that lacks entries.",
  source: "databendlabs/openraft#1805, etcd-io/etcd#11326, hashicorp/raft#581",
  caughtBy: [TRANSFER_TARGET, PLANNED_TRANSFER],
  actions: {
    sendTimeoutNow: rule(({ currentTerm: term, leadership }) => {
      const to = leadership?.transferTo ?? null;
      if (to === null) return NO_UPDATE;
      return { effects: [{ type: "send", to, message: { type: "TimeoutNow", term } }] };
    }),
  },
};
