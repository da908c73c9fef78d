import { LEADER_COMPLETENESS } from "../check-names";
import type { Mutant } from "./mutant";
import { tailLost } from "./tail-lost";

export const damagedLeads: Mutant = {
  id: "damaged-leads",
  bug: "A node whose disk lost acknowledged entries campaigns, and leads without them.",
  source: "nats-io/nats-server#7556",
  caughtBy: [LEADER_COMPLETENESS],
  guards: { mayCampaign: () => true },
  script: tailLost,
};
