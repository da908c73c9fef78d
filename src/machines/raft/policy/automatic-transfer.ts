/**
 * Tracks full disks, and transfers leadership away from a leader whose disk is full. "A leader in
 * Raft can periodically check to see whether one of its available followers would be more suitable,
 * and if so, transfer its leadership to that server" (Thesis §3.10). This affects only liveness,
 * not safety.
 */
import { assert } from "../../base/assert";
import type { NodeId } from "../../model/types";
import { majority, otherVoters, votersOf } from "./context";
import { transferTargets } from "./leadership";
import type { On, RaftContext, RaftEvent, RaftUpdate } from "./types";

/**
 * Number of quorum checks before a leader with a full disk retries a failed transfer. Each attempt
 * blocks writes for one check interval, so writes are blocked at most a tenth of the time.
 */
export const TRANSFER_RETRY_CHECKS = 10;

export const noteFilled = (
  { fullDisks }: RaftContext,
  { node }: On<"disk.filled">,
): RaftUpdate => ({ context: { fullDisks: new Set(fullDisks).add(node) } });

export const noteFreed = ({ fullDisks }: RaftContext, { node }: On<"disk.freed">): RaftUpdate => ({
  context: { fullDisks: new Set([...fullDisks].filter((full) => full !== node)) },
});

/**
 * Returns the voters that could replace a leader whose disk is full, best first. The target of the
 * last failed transfer comes last.
 *
 * The list is empty unless the responsive voters with free space form a majority without this
 * leader. Otherwise a new leader could not commit either, and two full nodes would transfer
 * leadership back and forth forever.
 */
export function successorsWithFreeSpace(context: RaftContext): readonly NodeId[] {
  const { fullDisks, id, lastFullDiskTransfer, leadership } = context;
  if (leadership === null || !fullDisks.has(id)) return [];
  const responsive = new Set([...leadership.responded, ...leadership.respondedBefore]);
  const isEligible = (voter: NodeId) => responsive.has(voter) && !fullDisks.has(voter);
  const eligible = otherVoters(context).filter(isEligible);
  if (eligible.length < majority(votersOf(context).length)) return [];
  return transferTargets(context)
    .filter(isEligible)
    .sort(
      (a, b) => Number(a === lastFullDiskTransfer?.to) - Number(b === lastFullDiskTransfer?.to),
    );
}

/**
 * A quorum check considers only peers that replied since the previous check. `disk.filled` also
 * considers the interval before that, because the set is empty right after a check and a completely
 * full disk cannot wait for the next one.
 */
function successorsAt(context: RaftContext, event: RaftEvent): readonly NodeId[] {
  const { leadership } = context;
  if (event.type === "disk.filled") {
    return successorsWithFreeSpace({ ...context, ...noteFilled(context, event).context });
  }
  return successorsWithFreeSpace({
    ...context,
    leadership: leadership && { ...leadership, respondedBefore: new Set() },
  });
}

/** Whether the leader should transfer leadership because its disk is full, and may retry by now. */
export const shouldLeaveFullDisk = (context: RaftContext, event: RaftEvent): boolean =>
  (context.lastFullDiskTransfer?.checks ?? TRANSFER_RETRY_CHECKS) >= TRANSFER_RETRY_CHECKS &&
  successorsAt(context, event).length > 0;

export function leaveFullDisk(
  context: RaftContext,
  event: On<"disk.filled" | "quorumCheck.due">,
): RaftUpdate {
  const { leadership } = context;
  const [to] = successorsAt(context, event);
  assert(leadership !== null && to !== undefined, "a transfer has a leader and a target");
  return {
    context: {
      leadership: { ...leadership, transferTo: to },
      lastFullDiskTransfer: { to, checks: 0 },
    },
  };
}
