import { LockAttempt } from "../../../src/api/service/locks/attempt";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import { LOCKS, PROGRESS } from "../check-names";
import { type Mutant, replace } from "./mutant";

export const lockFromCachedResult: Mutant = {
  id: "lock-from-cached-result",
  bug: "A retry gets a lock from the cached result of an entry that has left the queue.",
  source: "ours: a lock entry is written and read in one round trip",
  caughtBy: [LOCKS],
  patches: (countCall) => [
    replace<() => boolean>(LockAttempt.prototype, "isCurrent", () => () => {
      countCall();
      return true;
    }),
  ],
  // The first attempt gets the lock. Its entry is deleted, and a rival arrives before the retry.
  script: {
    seedsMax: 1,
    play({ demand, kit, run: { cluster, programs } }) {
      kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
      const leader = kit.leader();
      const url = `${endpointOf(leader)}/v1/locks/job?wait=100ms`;
      const statuses: number[] = [];
      programs.start("contenders", async (host) => {
        const lock = (idempotencyKey: string, body: object) => {
          const headers = { "idempotency-key": idempotencyKey };
          const init = { method: "POST", headers, body: JSON.stringify(body) };
          return host.surroundings.fetch(url, init);
        };
        const client = programs.client(host, leader);
        const { lease } = await client.leases.grant(60_000);
        const first = await lock("holder", { lease });
        await client.delete(JSON.parse(await first.text()).key);
        const rival = await lock("rival", { ttl: "60s" });
        const retry = await lock("holder", { lease });
        statuses.push(first.status, rival.status, retry.status);
      });
      demand(PROGRESS, () => statuses.length > 0, 5000);
      if (statuses.join() !== "200,200,409") {
        cluster.violate(LOCKS, `the first attempt, a rival and the retry got ${statuses}`);
      }
    },
  },
};
