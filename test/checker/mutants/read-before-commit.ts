import { requestRead } from "../../../src/machines/raft/leader";
import type { RaftContext, RaftUpdate } from "../../../src/machines/raft/types";
import { logIndex } from "../../../src/model/types";
import { READ_INDEX } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const readBeforeCommit: Mutant = {
  id: "read-before-commit",
  bug: "A new leader takes a read index before it has committed anything in its term.",
  source: "etcd-io/etcd#7331, RedisLabs/redisraft#22",
  caughtBy: [READ_INDEX],
  actions: {
    requestRead: ruleOn(["client.readRequested"], (context, event) =>
      withTruth(context, requestRead(withoutFirstIndex(context), event)),
    ),
  },
  // The next leader has an acknowledged write but has not seen it committed.
  script: {
    seedsMax: 20,
    // A round is answered before the disk has the term's first entry.
    setup: { syncMsMean: 40 },
    play({ kit, read }) {
      const old = kit.leader();
      kit.run(1000);
      kit.set("key", "kept", { on: old }).wait();
      kit.losePower(old);
      const successor = kit.leader({ except: [old] });
      read(successor);
      kit.run(500);
    },
  },
};

/** As if the term's first entry were committed. */
function withoutFirstIndex(context: RaftContext): RaftContext {
  const { leadership } = context;
  return { ...context, leadership: leadership && { ...leadership, firstIndex: logIndex(0) } };
}

function withTruth({ leadership }: RaftContext, update: RaftUpdate): RaftUpdate {
  const changed = update.context?.leadership;
  if (!changed || leadership === null) return update;
  const { firstIndex } = leadership;
  return {
    ...update,
    context: { ...update.context, leadership: { ...changed, firstIndex } },
  };
}
