import { RequestError } from "../../../src/model/errors";
import type { LogPage } from "../../../src/model/log";
import type { Done } from "../../../src/model/request";
import { indexPlus, logIndex } from "../../../src/model/types";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { extendChain } from "../../../src/simulation/node/log-tracker";
import { COMMITTED_ENTRIES_ONLY } from "../check-names";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** Where the page begins, as a share of what the node has applied. */
  readonly share: number;
  readonly limit: number;
}

/**
 * A client reads a node's log. It must get only committed entries, or an error if they are
 * compacted.
 */
export const readLog: ActionKind<Params> = {
  name: "readLog",
  group: "command",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    share: random.next(),
    limit: random.pick([1, 3, 1000]),
  }),
  perform(run, { node, share, limit }) {
    const { cluster, globalState } = run;
    const target = run.target(node);
    const { actor } = target.running ?? {};
    if (actor === undefined || target.isPaused) return;
    const { index: base } = run.origin;
    const from = logIndex(base + 1 + Math.floor(share * Math.max(0, actor.appliedIndex - base)));
    const isCompacted = from <= (target.running?.log.baseIndex ?? 0);
    const page = pageOf((done) =>
      actor.handle.execute({ kind: "log", from, limit }, trusted(0), done),
    );
    if (isCompacted !== (page === "compacted")) {
      cluster.violate(COMMITTED_ENTRIES_ONLY, `node ${target.id} reports a wrong first log index`);
    }
    if (page === "compacted") return;
    const { commitIndex, items: entries } = page;
    const isMissing = from <= commitIndex && entries.length === 0;
    if (isMissing || entries.length > limit || commitIndex > globalState.committedIndex) {
      cluster.violate(
        COMMITTED_ENTRIES_ONLY,
        `node ${target.id} returns ${entries.length} entries from ${from}`,
      );
    }
    entries.forEach(({ entry, outcome }, position) => {
      const index = indexPlus(from, position);
      run.order.onOutcome(index, outcome);
      const before = globalState.committedChain(indexPlus(index, -1)) ?? Number.NaN;
      if (entry.index === index && extendChain(before, entry) === globalState.committedChain(index))
        return;
      cluster.violate(
        COMMITTED_ENTRIES_ONLY,
        `node ${target.id} returns a wrong entry at ${index}`,
      );
    });
  },
};

function pageOf(request: (done: Done<LogPage>) => void): LogPage | "compacted" {
  const ends: (LogPage | RequestError)[] = [];
  request((end) => ends.push(end));
  const [end] = ends;
  if (end === undefined) throw new Error("the log page was not returned synchronously");
  if (!(end instanceof RequestError)) return end;
  if (end.code === "compacted") return "compacted";
  throw end;
}
