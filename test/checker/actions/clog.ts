import { nodeId } from "../../../src/model/types";
import { type ActionKind, hostCount } from "../scenario";

interface Params {
  readonly from: number;
  readonly to: number;
  readonly ms: number;
}

/** One direction holds back messages and then delivers them all at once. */
export const clog: ActionKind<Params> = {
  name: "clog",
  group: "fault",
  draw: (random, { setup }) => ({
    from: random.whole(1, hostCount(setup)),
    to: random.whole(1, hostCount(setup)),
    ms: random.whole(10, 1500),
  }),
  perform(run, { from, to, ms }) {
    run.cluster.network.clog(nodeId(from), nodeId(to), ms);
  },
};
