import type { SimulatedNode } from "../../../src/simulation/node/node";
import { FIRST_BATCH_OFFSET } from "../../../src/store/log/segment-format";
import { isSegment, lastBatchOf, markedBatchOf, newestSegment } from "../invariants/stored-log";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** How much of the newest segment is kept, from 0 to 1. */
  readonly kept: number;
  /** Whether the cut falls on a record boundary. */
  readonly isBetweenRecords: boolean;
  readonly downMs: number;
}

/**
 * A disk loses the end of its log, including acknowledged entries. Only the mark in the hard state
 * file reveals such a loss, so the fault model is:
 * - If the mark covers all acknowledged entries, the node detects the loss. It does not vote or
 *   acknowledge until it has caught up.
 * - If entries were acknowledged after the mark, or the mark is unsynced (see `crashWithin`), the
 *   loss is undetectable, like a disk that fakes syncs. This is not tested.
 *
 * Startup rewrites the mark. If the mark lags, the node is therefore restarted and killed before it
 * receives a message, and only then loses the tail.
 */
export const cutTail: ActionKind<Params> = {
  name: "cutTail",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    kept: random.next(),
    isBetweenRecords: random.chance(0.5),
    downMs: random.whole(10, 1000),
  }),
  perform(run, { node, kept, isBetweenRecords, downMs }) {
    const victim = run.target(node);
    // An earlier disk fault may have destroyed the marks.
    if (run.isDamaged(victim) && !run.mustCatchUp(victim)) return;
    if (victim.witness.durableIndex === 0 || !run.allowForgetting(victim, "tail")) return;
    victim.kill();
    if (!isMarked(victim)) restart(victim);
    if (!run.exemptions.applies("unmarkedTail", !isMarked(victim)))
      cut(victim, kept, isBetweenRecords);
    run.later(downMs, () => victim.boot());
  },
};

const isMarked = ({ disk }: SimulatedNode): boolean => markedBatchOf(disk) >= lastBatchOf(disk);

function restart(victim: SimulatedNode): void {
  victim.boot();
  victim.kill();
}

function cut({ disk }: SimulatedNode, kept: number, isBetweenRecords: boolean): void {
  const newest = newestSegment(disk);
  if (newest === null) return;
  const { borders, name } = newest;
  const border = borders[Math.floor(kept * borders.length)] ?? 0;
  const size = isBetweenRecords ? border : Math.floor(kept * (borders.at(-1) ?? 0));
  // Keep the first segment's header, or the log would lose its start rather than its end.
  const isOnly = disk.list().filter(isSegment).length === 1;
  disk.cut(name, isOnly ? Math.max(size, FIRST_BATCH_OFFSET) : size);
}
