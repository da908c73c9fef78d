/**
 * Full disks, and a leader that has one. "A leader in Raft can periodically check to see whether
 * one of its available followers would be more suitable, and if so, transfer its leadership to that
 * server" (Thesis §3.10). This serves progress only: no safety depends on it.
 */
import { assert } from "../../base/assert";
import type { NodeId } from "../../model/types";
import { majority, rivalsOf, votersOf } from "./context";
import { transferTargets } from "./leadership";
import type { On, RaftContext, RaftEvent, RaftUpdate } from "./types";

/**
 * Checks of the quorum before a full leader tries to hand over again. Writes wait in vain from one
 * check to the next while it tries, so that they wait a tenth of the time.
 */
export const HAND_OVER_REST_CHECKS = 10;

export const noteFilled = (
  { fullDisks }: RaftContext,
  { node }: On<"disk.filled">,
): RaftUpdate => ({ context: { fullDisks: new Set(fullDisks).add(node) } });

export const noteFreed = ({ fullDisks }: RaftContext, { node }: On<"disk.freed">): RaftUpdate => ({
  context: { fullDisks: new Set([...fullDisks].filter((full) => full !== node)) },
});

/**
 * The voters that could take over from a leader whose disk is full, the best first, and the one
 * that was last told in vain at the end. None unless the voters that are heard and have room are a
 * majority without this leader: otherwise another leader would be no better off, and two full ones
 * would hand over to each other without end.
 */
export function roomySuccessors(context: RaftContext): readonly NodeId[] {
  const { fullDisks, id, lastHandOver, leadership } = context;
  if (leadership === null || !fullDisks.has(id)) return [];
  const heard = new Set([...leadership.heard, ...leadership.heardBefore]);
  const isRoomy = (voter: NodeId) => heard.has(voter) && !fullDisks.has(voter);
  const roomy = rivalsOf(context).filter(isRoomy);
  if (roomy.length < majority(votersOf(context).length)) return [];
  return transferTargets(context)
    .filter(isRoomy)
    .sort((a, b) => Number(a === lastHandOver?.to) - Number(b === lastHandOver?.to));
}

/**
 * At a check of the quorum only peers heard since the last one count. As a disk fills, those heard
 * before it count too: right after a check no peer is heard, and a disk that is full to the last
 * byte cannot wait for the next.
 */
function successorsAt(context: RaftContext, event: RaftEvent): readonly NodeId[] {
  const { leadership } = context;
  if (event.type === "disk.filled") {
    return roomySuccessors({ ...context, ...noteFilled(context, event).context });
  }
  return roomySuccessors({
    ...context,
    leadership: leadership && { ...leadership, heardBefore: new Set() },
  });
}

/** Whether a leader should hand over because its disk is full, and did not just try in vain. */
export const shouldLeaveFullDisk = (context: RaftContext, event: RaftEvent): boolean =>
  (context.lastHandOver?.checks ?? HAND_OVER_REST_CHECKS) >= HAND_OVER_REST_CHECKS &&
  successorsAt(context, event).length > 0;

export function leaveFullDisk(
  context: RaftContext,
  event: On<"disk.filled" | "quorumCheck.due">,
): RaftUpdate {
  const { leadership } = context;
  const [to] = successorsAt(context, event);
  assert(leadership !== null && to !== undefined, "a leader hands over to somebody");
  return {
    context: { leadership: { ...leadership, transferTo: to }, lastHandOver: { to, checks: 0 } },
  };
}
