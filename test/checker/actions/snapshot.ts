import { RequestError } from "../../../src/model/errors";
import type { SnapshotInfo } from "../../../src/model/types";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { SNAPSHOT_MATCHES_LOG } from "../check-names";
import { checkResponseTime } from "../liveness/response-time";
import type { Run } from "../run";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import { CLIENT_TIMEOUTS_MS } from "./write";

interface Params {
  readonly node: Target;
  readonly timeoutMs: number;
}

/** A client requests a snapshot. */
export const snapshot: ActionKind<Params> = {
  name: "snapshot",
  group: "command",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    timeoutMs: random.pick(CLIENT_TIMEOUTS_MS),
  }),
  perform(run, { node, timeoutMs }) {
    takeSnapshot(run, run.target(node), timeoutMs);
  },
};

/** Checks that the snapshot covers everything that the node had applied at the request. */
export function takeSnapshot(
  { cluster }: Pick<Run, "cluster">,
  node: SimulatedNode,
  timeoutMs: number,
): void {
  const applied = node.running?.actor.appliedIndex ?? 0;
  let isAnswered = false;
  node.ask<SnapshotInfo | RequestError>(
    (end) => {
      isAnswered = true;
      if (typeof end === "string" || end instanceof RequestError || end.lastIndex >= applied)
        return;
      const detail = `node ${node.id} applied ${applied} but took a snapshot at ${end.lastIndex}`;
      cluster.violate(SNAPSHOT_MATCHES_LOG, detail);
    },
    (actor, answer) => {
      checkResponseTime(cluster, { node, timeoutMs, isAnswered: () => isAnswered });
      actor.handle.execute({ kind: "snapshot" }, trusted(timeoutMs), answer);
    },
  );
}
