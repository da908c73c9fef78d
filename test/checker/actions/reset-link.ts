import { nodeId } from "../../../src/model/types";
import { type ActionKind, hostCount } from "../scenario";

interface Params {
  readonly from: number;
  readonly to: number;
}

/** One connection is reset, losing its data in flight. */
export const resetLink: ActionKind<Params> = {
  name: "resetLink",
  group: "fault",
  draw(random, { setup }) {
    return { from: random.whole(1, hostCount(setup)), to: random.whole(1, hostCount(setup)) };
  },
  perform(run, { from, to }) {
    run.cluster.network.reset(nodeId(from), run.target(to).id);
  },
};
