import { configurationOf } from "../../../src/machines/raft/context";
import { type Configuration, membersOf } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { RESERVE_FILE } from "../../../src/store/directory/reserve";
import { inspect } from "../../support/inspect";
import type { Run } from "../run";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import { allowFailedStart } from "./full-disk";

interface Params {
  readonly node: Target;
  readonly downMs: number;
}

/**
 * A member restarts at a new address with the same disk and announces it. Two nodes that move at
 * once could lose each other permanently, so all known addresses must be current first.
 */
export const moveMember: ActionKind<Params> = {
  name: "moveMember",
  group: "churn",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    downMs: Math.round(random.exponential(100)),
  }),
  perform(run, { node, downMs }, id) {
    const mover = run.target(node);
    const { running } = mover;
    const isMember = membersOf(run.configuration).some((member) => member.id === mover.id);
    if (!running || !isMember || !isRight(run, run.configuration)) return;
    if (!isRight(run, configurationOf(inspect(running).context))) return;
    mover.kill();
    // Recording the new address takes disk space, which a node without a reserve may lack.
    if (!mover.disk.has(RESERVE_FILE)) allowFailedStart(run, mover);
    run.cluster.rehouse(mover, `place-${id}:9080`);
    run.later(downMs, () => mover.boot());
  },
};

/** Whether the configuration lists every member at its current address. */
function isRight({ cluster, configuration }: Run, known: Configuration): boolean {
  const exists = ({ id }: Pick<SimulatedNode, "id">) =>
    membersOf(known).some(
      (member) => member.id === id && member.peerAddress === cluster.network.addressOf(id),
    );
  return membersOf(configuration).every(exists);
}
