import { raftKinds } from "../../../src/codec/messages";
import {
  type DiskId,
  type LogIndex,
  logIndex,
  type NodeId,
  type Term,
} from "../../../src/model/types";
import type { GlobalState } from "../../../src/simulation/invariants/global-state";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { QUARANTINE } from "../check-names";
import type { Invariant } from "./invariant";

/** The entries that one disk has acknowledged. `open` holds those not yet committed. */
interface Obligation {
  /** The last acknowledged entry that is committed. */
  committed: LogIndex;
  open: Acknowledged[];
}

interface Acknowledged {
  readonly index: LogIndex;
  readonly chain: number | undefined;
  /** The term of the leader that received the acknowledgment. */
  readonly term: Term;
}

/** Finds the last acknowledged entry that was committed with this node as a voter. */
function settle(promised: Obligation, globalState: GlobalState, own: NodeId): LogIndex {
  const { committedIndex } = globalState;
  for (const { chain, index } of promised.open) {
    if (index > committedIndex || index <= promised.committed) continue;
    const isVoter = globalState.votersOf(index)?.some(({ id }) => id === own) === true;
    if (isVoter && globalState.committedChain(index) === chain) promised.committed = index;
  }
  promised.open = promised.open.filter(({ index }) => index > committedIndex);
  return promised.committed;
}

/**
 * A node that has lost a committed entry that it acknowledged gives no vote and no counted
 * acknowledgment until it has the entry again.
 */
export const quarantine: Invariant = {
  name: QUARANTINE,
  watch: ({ globalState }, violate) => {
    const promises = new Map<DiskId, Obligation>();
    const check = (node: SimulatedNode, promised: Obligation, what: string) => {
      const index = settle(promised, globalState, node.id);
      if (globalState.holdsCommitted(node, index)) return;
      violate(`node ${node.id} sends ${what} after losing entry ${index}, which it acknowledged`);
    };
    return {
      onAppended({ id, running }, [first], replaced) {
        if (running === null || first === undefined || replaced === 0) return;
        const promised = promises.get(running.identity.diskId);
        if (promised === undefined) return;
        settle(promised, globalState, id);
        // A later leader overwrote the entry. If yet another leader commits it, that quorum does
        // not include this node. The leader that received the acknowledgment still counts it.
        const { currentTerm } = inspect(running).context;
        const isKept = ({ index, term }: Acknowledged) =>
          index < first.index || term === currentTerm;
        promised.open = promised.open.filter(isKept);
      },
      onSent(sender, sent) {
        const isRelevant =
          sent.kind === raftKinds.AppendEntriesReply ||
          sent.kind === raftKinds.RequestVoteReply ||
          sent.kind === raftKinds.PreVoteReply;
        const disk = sender.running?.identity.diskId;
        if (disk === undefined || !isRelevant || sent.decoded.kind !== "raft") return;
        const { message } = sent.decoded;
        const promised = promises.get(disk) ?? { committed: logIndex(0), open: [] };
        promises.set(disk, promised);
        if (message.type === "AppendEntriesReply") {
          if (!message.accepted || !message.counts) return;
          check(sender, promised, "an acknowledgement");
          const { matchIndex: index, term } = message;
          const last = promised.open.at(-1);
          if (index === last?.index && term === last.term) return;
          promised.open.push({ index, chain: sender.witness.chainAt(index), term });
        } else if (message.type !== "RequestVoteReply" && message.type !== "PreVoteReply") return;
        else if (message.granted) check(sender, promised, "a vote");
      },
    };
  },
};
