import { raftKinds } from "../../../src/codec/messages";
import type { LogIndex, Term } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { CONFIRMED_AGE } from "../check-names";
import type { Invariant } from "./invariant";
import { roundOf } from "./numeric-keys";

/** Ages are reported in whole milliseconds. */
const ROUNDING_MS = 1;

/**
 * The age that a leader reports is accurate. A majority confirmed a round of that age, and
 * nothing beyond the accompanying commit index was committed at that time. Stale reads derive their
 * age from it.
 */
export const confirmedAge: Invariant = {
  name: CONFIRMED_AGE,
  watch: ({ cluster, globalState }, violate) => {
    /** Each advance of the commit index, in time order. */
    const history: { readonly atMs: number; readonly committed: LogIndex }[] = [];
    const committedAt = (ms: number) => history.findLast(({ atMs }) => atMs <= ms)?.committed ?? 0;
    /** When each leader sent each of its rounds first, by term. */
    const sentAtMs = new Map<number, number>();
    const checkRound = ({ id, running }: SimulatedNode, term: Term, ageMs: number) => {
      const context = inspect(running)?.context;
      const round = context?.currentTerm === term ? context.leadership?.quorumRound : undefined;
      const atMs = round === undefined ? undefined : sentAtMs.get(roundOf(term, round, id));
      if (atMs === undefined || ageMs >= cluster.clock.nowMs - atMs - ROUNDING_MS) return;
      violate(`leader ${id} reports an age of ${ageMs} ms, but read round ${round} is older`);
    };
    return {
      onSent(sender, sent) {
        const { id } = sender;
        if (sent.kind !== raftKinds.AppendEntries || sent.decoded.kind !== "raft") return;
        const { message } = sent.decoded;
        if (message.type !== "AppendEntries") return;
        const { confirmedAgeMs, leaderCommit, round, term } = message;
        const key = roundOf(term, round, id);
        if (!sentAtMs.has(key)) sentAtMs.set(key, cluster.clock.nowMs);
        if (confirmedAgeMs === null) return;
        checkRound(sender, term, confirmedAgeMs);
        const committed = committedAt(cluster.clock.nowMs - confirmedAgeMs - ROUNDING_MS);
        if (committed <= leaderCommit) return;
        violate(
          `leader ${id} reports that the commit index was ${leaderCommit} ` +
            `${confirmedAgeMs} ms ago, but it was ${committed}`,
        );
      },
      onEvent() {
        const committed = globalState.committedIndex;
        if (committed === (history.at(-1)?.committed ?? 0)) return;
        history.push({ atMs: cluster.clock.nowMs, committed });
      },
    };
  },
};
