/** Restarts of a cluster that has no writes while a lease runs out. */
import { NO_LEASE } from "../../../src/model/types";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { inspect } from "../../support/inspect";
import { LIVED_TIME } from "../check-names";
import type { Script } from "./script";

const TTL_MS = 8000;
const UPTIME_MS = 5000;

/** All nodes lose power again and again, each time before the lease's TTL is over. */
export const repeatedPowerLoss: Script = {
  seedsMax: 1,
  play({ demand, kit, run }) {
    kit.leader();
    kit.run(2000);
    const command = { op: "grant", idempotencyKey: null, lease: NO_LEASE, ttlMs: TTL_MS } as const;
    const leader = kit.leader();
    run.cluster.act(() => inspect(leader)?.proposals.propose(command, trusted(1000), () => {}));
    for (let round = 0; round < 3; round++) {
      kit.run(UPTIME_MS);
      for (const node of kit.nodes) kit.losePower(node);
      for (const node of kit.nodes) kit.boot(node);
      kit.leader();
    }
    kit.run(500);
    demand(LIVED_TIME, () => kit.leader().running?.projection.leases.size === 0, 0);
  },
};
