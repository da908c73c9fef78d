import { raftKinds } from "../../../src/codec/messages";
import { ACKNOWLEDGED_IS_DURABLE } from "../check-names";
import type { Invariant } from "./invariant";

/** Every entry that a node acknowledges would survive a power loss. */
export const acknowledgedIsDurable: Invariant = {
  name: ACKNOWLEDGED_IS_DURABLE,
  watch: (_, violate) => ({
    onSent(sender, sent) {
      if (sent.kind !== raftKinds.AppendEntriesReply || sent.decoded.kind !== "raft") return;
      const { message } = sent.decoded;
      if (message.type !== "AppendEntriesReply" || !message.accepted || !message.counts) return;
      const { durableIndex } = sender.witness;
      if (message.matchIndex > durableIndex) {
        violate(
          `node ${sender.id} acknowledges ${message.matchIndex} but has synced ${durableIndex}`,
        );
      }
    },
  }),
};
