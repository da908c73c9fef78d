/** Finds the transactions whose job operations could write a key twice, or leave half a job. */
import { isJobOperation, isKeyWrite } from "../../../model/operation-kinds";
import { folderSpans } from "../../../model/queue/spans";
import { SpanSet } from "../../../model/span-set";
import { type KeySpan, spanOfPrefix } from "../../../model/txn";
import type { Key } from "../../../model/types";
import type { Step } from "../txn-path";

/**
 * Whether the steps name a job twice, or write in the folders of a queue whose jobs they change.
 */
export function hasJobConflict(steps: readonly Step[]): boolean {
  if (steps.length < 2) return false;
  const idsByQueue = new Map<Key, Set<Key>>();
  const others: KeySpan[] = [];
  for (const step of steps) {
    if (!isJobOperation(step)) {
      others.push(...spansWrittenBy(step));
      continue;
    }
    const ids = idsByQueue.get(step.queue) ?? new Set();
    idsByQueue.set(step.queue, ids);
    if (step.op === "claimJobs") continue;
    if (ids.has(step.id)) return true;
    ids.add(step.id);
  }
  if (others.length === 0 && idsByQueue.size === 1) return false;
  // A queue that lies in a folder of another counts as a write in that folder.
  const folders = new SpanSet();
  const overlapsFolders = (span: KeySpan) => folders.firstIn(span) !== null;
  for (const queue of idsByQueue.keys()) {
    const spans = folderSpans(queue);
    if (spans.some(overlapsFolders)) return true;
    for (const span of spans) folders.add(span);
  }
  return others.some(overlapsFolders);
}

function spansWrittenBy(step: Step): readonly KeySpan[] {
  if (isKeyWrite(step)) return [{ key: step.key, end: null }];
  if (step.op === "move") return [step, spanOfPrefix(step.to)];
  return step.op === "delete" ? [step] : [];
}
