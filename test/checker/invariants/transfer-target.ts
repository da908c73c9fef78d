import { raftKinds } from "../../../src/codec/messages";
import { isVoter } from "../../../src/machines/raft/context";
import { TRANSFER_TARGET } from "../check-names";
import { contextOf, type Invariant } from "./invariant";

/**
 * A leader sends TimeoutNow only to a voter whose log is up to date (Thesis §3.10). Any other
 * target would lose the election and leave the cluster without a leader.
 */
export const transferTarget: Invariant = {
  name: TRANSFER_TARGET,
  watch: ({ cluster, mayForget }, violate) => ({
    onSent(sender, sent) {
      if (sent.kind !== raftKinds.TimeoutNow) return;
      const target = cluster.member(sent.to);
      const { lastIndex } = sender.witness;
      if (!isVoter(contextOf(sender), sent.to)) {
        violate(`leader ${sender.id} transfers leadership to non-voter ${sent.to}`);
      }
      if (target === null || mayForget(target, lastIndex)) return;
      if (target.witness.chainAt(lastIndex) === sender.witness.chainAt(lastIndex)) return;
      violate(`leader ${sender.id} transfers to ${sent.to}, which lacks entry ${lastIndex}`);
    },
  }),
};
