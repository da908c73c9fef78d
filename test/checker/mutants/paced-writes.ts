/** Bugs in how a follower resends the writes of etcd's clients, which have no idempotency key. */
import { type Proposal, Proposals } from "../../../src/actors/writes/proposals";
import { EXACTLY_ONCE, LOG_ORDER, PROGRESS } from "../check-names";
import { type Mutant, replace } from "./mutant";
import { plainWrite, type Script } from "./script";

const SLOTS = 2;
const TIMEOUT_MS = 7_000;

/**
 * Both followers send more writes than the leader has slots, and all must be applied. Then the
 * leader dies during another such burst, when some writes are refused and others are replicated.
 */
const burstsThroughFollowers: Script = {
  setup: { limits: { proposalsMax: SLOTS, admissionWaitMsMax: 5 } },
  seedsMax: 5,
  play({ demand, kit, run }) {
    const leader = kit.leader();
    kit.run(500);
    const followers = kit.others(leader);
    for (const { disk } of kit.nodes) disk.syncDelayMs = () => 20;
    let [sent, decided] = [0, 0];
    const burst = () => {
      for (const node of followers) {
        for (let count = 0; count < 2 * SLOTS; count++) {
          const write = plainWrite(`${sent++}`);
          run.cluster.act(() => run.clients.submitPaced(node, write, TIMEOUT_MS, () => decided++));
        }
      }
    };
    burst();
    demand(PROGRESS, () => decided === sent, TIMEOUT_MS);
    burst();
    kit.run(15);
    kit.kill(leader);
    kit.run(TIMEOUT_MS);
  },
};

type Rule = (proposal: Proposal) => boolean;

export const pacedWriteRefused: Mutant = {
  id: "paced-write-refused",
  bug: "A follower passes on the leader's lack of a slot to a client that does not retry.",
  source: "Balsa 0.13.0",
  caughtBy: [PROGRESS],
  patches: (countCall) => [
    replace<Rule>(Proposals.prototype, "outlastsOverload", () => () => {
      countCall();
      return false;
    }),
  ],
  script: burstsThroughFollowers,
};

export const pacedWriteResentInDoubt: Mutant = {
  id: "paced-write-resent-in-doubt",
  bug: "A follower also resends a write that got no response, so it is applied twice.",
  source: "ours: only a refusal shows that a write was not applied",
  caughtBy: [EXACTLY_ONCE, LOG_ORDER],
  patches: (countCall) => [
    replace<Rule>(Proposals.prototype, "isRepeatable", (isRepeatable) => (proposal) => {
      countCall();
      return isRepeatable(proposal) || proposal.requester?.isPaced === true;
    }),
  ],
  script: burstsThroughFollowers,
};
