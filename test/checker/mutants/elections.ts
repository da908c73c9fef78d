/** Bugs of elections and locks. */

import type { Handler } from "../../../src/api/service/caller";
import { HANDLERS } from "../../../src/api/service/handlers";
import { Service } from "../../../src/api/service/service";
import { LongRequests } from "../../../src/client/subscriptions/shared-streams";
import { refused } from "../../../src/model/errors";
import type { Operation } from "../../../src/model/txn";
import { NO_LEASE } from "../../../src/model/types";
import { LOCKS, PROGRESS, WAITERS_LEAVE } from "../check-names";
import { checkDeadWaitersLeave } from "../liveness/client-progress";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

/** A wait outlasts its first request, while no node has capacity for a stream. */
const waitingWithoutStreams: Script = {
  setup: { nodes: 1 },
  seedsMax: 1,
  play({ demand, kit, run }) {
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    const restore = replace(Service.prototype, "openStream", () => () => {
      throw refused("overloaded", "too many streams", { retryable: true });
    });
    try {
      let holders = 0;
      for (const name of ["first", "second"]) {
        run.programs.start(name, async (host) => {
          await host.createClient().lock("long", () => host.sleep(++holders === 1 ? 12_000 : 0));
        });
      }
      demand(PROGRESS, () => holders === 2, 15_000);
    } finally {
      restore();
    }
  },
};

export const electionMutants: readonly Mutant[] = [
  {
    id: "lock-wait-needs-stream",
    bug: "A repeated wait does not fall back to the lock's route when streams are refused.",
    source: "ours",
    caughtBy: [PROGRESS],
    patches: (countCall) => [
      replace<LongRequests["send"]>(
        LongRequests.prototype,
        "send",
        (send) =>
          function (this: LongRequests, attempt, topic, sendAlone) {
            countCall();
            const avoidsUrl = topic.prefersSharing === true;
            return send.call(this, attempt, { ...topic, avoidsUrl }, sendAlone);
          },
      ),
    ],
    script: waitingWithoutStreams,
  },
  {
    id: "proclamation-detaches-lease",
    bug: "A proclamation detaches the leader's key from its lease, so the key leaves the queue.",
    source: "ours: a put that names no lease removes the present one",
    caughtBy: [LOCKS],
    firstSeed: 2,
    patches: (countCall) => {
      const detach = (operation: Operation): Operation => {
        if (operation.op !== "put" || operation.lease !== null) return operation;
        countCall();
        return { ...operation, lease: NO_LEASE };
      };
      return [
        replace<Handler<"txn">>(HANDLERS, "txn", (txn) => (caller, request, timeoutMs) => {
          const command = { ...request.command, success: request.command.success.map(detach) };
          return txn(caller, { ...request, command }, timeoutMs);
        }),
      ];
    },
  },
  ...(["rest", "etcd"] as const).map(
    (via): Mutant => ({
      id: `${via}-dead-waiter-renewed`,
      bug: `A node renews the lease that a waiter brought, even if the waiter is dead (${via}).`,
      source: "ours: six dead waiters left a lock idle for 18 s",
      caughtBy: [WAITERS_LEAVE],
      patches: (countCall) => [
        replace<Handler<"lock">>(HANDLERS, "lock", (lock) => renewing(lock, countCall)),
      ],
      script: {
        seedsMax: 1,
        play({ kit, run }) {
          kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
          checkDeadWaitersLeave(run, kit.nodes, via);
        },
      },
    }),
  ),
];

/** Renews the waiter's lease for as long as its request waits. */
const renewing =
  (lock: Handler<"lock">, countCall: () => void): Handler<"lock"> =>
  (caller, request, timeoutMs) => {
    const { clock } = caller.environment;
    const leases = "id" in request.lease ? [request.lease.id] : [];
    const renew = () => {
      countCall();
      const command = { op: "renew", idempotencyKey: null, leases } as const;
      caller
        .execute<"renew">({ kind: "renew", command, isUrgent: true }, timeoutMs)
        .catch(() => {});
      timer = clock.setTimeout(renew, 600);
    };
    let timer = leases.length > 0 ? clock.setTimeout(renew, 600) : null;
    return lock(caller, request, timeoutMs).finally(() => clock.clearTimeout(timer));
  };
