import { Leases } from "../../../src/client/coordination/leases";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import { LEASES_EXPIRE, PROGRESS } from "../check-names";
import { type Mutant, replace } from "./mutant";

export const abortedGrantLeavesLease: Mutant = {
  id: "aborted-grant-leaves-lease",
  bug: "A call that is aborted before the response to its grant leaves that lease behind.",
  source: "ours, up to 0.11.0",
  caughtBy: [LEASES_EXPIRE],
  patches: (countCall) => [
    replace<() => Promise<void>>(Leases.prototype, "undoGrant", () => async () => countCall()),
  ],
  // Waiters on every node are aborted at each step, while a holder keeps its own lease.
  script: {
    seedsMax: 1,
    play({ demand, kit, run: { cluster, programs } }) {
      kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
      let leaseCount: number | null = null;
      programs.start("waiters", async (host) => {
        const holder = programs.client(host, kit.leader());
        leaseCount = await holder.lock("job", async () => {
          for (const node of cluster.nodes) {
            const waiter = programs.client(host, node);
            for (let delayMs = 0.05; delayMs < 50; delayMs *= 1.5) {
              const stop = new AbortController();
              host.surroundings.after(delayMs, () => stop.abort());
              const options = { signal: stop.signal, ttlMs: 60_000 };
              await waiter.lock("job", () => {}, options).catch(() => {});
            }
          }
          return (await holder.leases.list()).items.length;
        });
      });
      demand(PROGRESS, () => leaseCount !== null, 30_000);
      if (leaseCount !== 1) cluster.violate(LEASES_EXPIRE, `${leaseCount} leases have one holder`);
    },
  },
};
