/** Bugs that hurt a client although it can reach a healthy majority. */
import { ReplicationLag } from "../../../src/actors/health/replication-lag";
import { Calls } from "../../../src/client/calls";
import { RetryState } from "../../../src/client/retry-state";
import {
  checkClientFailover,
  LEASE_KEPT,
  type NodeFailure,
  WATCH_ADVANCES,
} from "../client-progress";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

const failingOver = (failure: NodeFailure): Script => ({
  seedsMax: 1,
  play({ kit, run }) {
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    checkClientFailover(run, kit.nodes, failure);
  },
});

export const clientMutants: readonly Mutant[] = [
  {
    id: "K1",
    bug: "A renewal that times out is not tried elsewhere, and the next one uses the same node.",
    source: "ours: clients of a follower that was cut off lost their locks",
    caughtBy: [LEASE_KEPT],
    patches: (countCall) => [
      replace(RetryState.prototype, "maySucceedElsewhere", () => () => false),
      replace<Calls["run"]>(
        Calls.prototype,
        "run",
        (run) =>
          function (this: Calls, call, options) {
            return run
              .bind(this)(call, options)
              .catch((error) => {
                countCall();
                if (error.facts?.endpoint) this.endpoints.moveTo(error.facts.endpoint);
                throw error;
              });
          },
      ),
    ],
    script: failingOver("isolated"),
  },
  {
    id: "K2",
    bug: "A node that applies nothing keeps sending progress, so its watches miss changes.",
    source: "ours: a follower with a full disk",
    caughtBy: [WATCH_ADVANCES],
    patches: (countCall) => [
      replace(ReplicationLag.prototype, "isLagging", () => () => {
        countCall();
        return false;
      }),
    ],
    script: failingOver("fullDisk"),
  },
];
