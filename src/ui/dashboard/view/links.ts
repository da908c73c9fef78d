/** Computes the positions of nodes and links, and the message rates on the links. */
import type { LiveAnswer } from "../../../client/index";

type LivePeer = LiveAnswer["peers"][number];

export interface NodePosition {
  readonly id: number;
  /** From 0 at the left or top to 1 at the right or bottom. */
  readonly x: number;
  readonly y: number;
}

/** The radii of the ring, as fractions of the figure's size. */
const RADIUS_X = 0.33;
const RADIUS_Y = 0.34;

/** One node is in the middle, two are side by side, more form a ring that starts at the top. */
export function layOutRing(ids: readonly number[]): readonly NodePosition[] {
  const ordered = ids.toSorted((one, other) => one - other);
  if (ordered.length === 1) return ordered.map((id) => ({ id, x: 0.5, y: 0.5 }));
  const start = ordered.length === 2 ? Math.PI : -Math.PI / 2;
  const positions = ordered.map((id, at) => {
    const angle = start + (2 * Math.PI * at) / ordered.length;
    return { id, x: 0.5 + RADIUS_X * Math.cos(angle), y: 0.5 + RADIUS_Y * Math.sin(angle) };
  });
  return centreVertically(positions);
}

/** Centres the nodes vertically, because a ring of three reaches further up than down. */
function centreVertically(positions: readonly NodePosition[]): readonly NodePosition[] {
  const ys = positions.map(({ y }) => y);
  const shift = 0.5 - (Math.min(...ys) + Math.max(...ys)) / 2;
  return positions.map((position) => ({ ...position, y: position.y + shift }));
}

/** A curve between two places, beside the curve of the opposite direction. */
export interface Curve {
  readonly path: string;
  /** The label position, on the side facing away from the opposite curve. */
  readonly label: { readonly x: number; readonly y: number; readonly anchor: string };
}

/** The curve from `one` to `other`, bent to the right. **Units**: CSS pixels. */
export function curveBetween(
  one: NodePosition,
  other: NodePosition,
  size: { width: number; height: number },
): Curve {
  const [x1, y1] = [one.x * size.width, one.y * size.height];
  const [x2, y2] = [other.x * size.width, other.y * size.height];
  const length = Math.hypot(x2 - x1, y2 - y1) || 1;
  const offset = Math.min(14, length / 12);
  const [bendX, bendY] = [(-(y2 - y1) / length) * offset, ((x2 - x1) / length) * offset];
  const [middleX, middleY] = [(x1 + x2) / 2 + bendX, (y1 + y2) / 2 + bendY];
  const point = (x: number, y: number) => `${Math.round(x * 10) / 10} ${Math.round(y * 10) / 10}`;
  const control = point(middleX + bendX, middleY + bendY);
  const isLevel = Math.abs(bendX) < offset / 3;
  const anchor = isLevel ? "middle" : bendX > 0 ? "start" : "end";
  return {
    path: `M${point(x1, y1)}Q${control} ${point(x2, y2)}`,
    label: { x: middleX + bendX, y: middleY + bendY, anchor },
  };
}

/** The kind shown for a flow. Votes come first because they are rare. */
export type FlowKind = "votes" | "snapshot" | "append" | "quiet";

export interface Flow {
  readonly from: number;
  readonly to: number;
  readonly kind: FlowKind;
  /** Messages of every kind. */
  readonly perSecond: number;
  readonly bytesPerSecond: number;
}

const VOTES = ["PreVote", "PreVoteReply", "RequestVote", "RequestVoteReply", "TimeoutNow"] as const;
const APPENDS = ["AppendEntries", "AppendEntriesReply"] as const;
const SNAPSHOTS = ["InstallSnapshot", "InstallSnapshotReply"] as const;
const OTHERS = ["request", "answer"] as const;

/**
 * The flows out of a node between two readings. Counters restart with the node, so one that is
 * smaller than before counts from zero.
 */
export function flowsBetween(before: LiveAnswer, after: LiveAnswer): readonly Flow[] {
  const seconds = (after.monotonic_ms - before.monotonic_ms) / 1_000;
  if (seconds <= 0) return [];
  return after.peers.map((peer) => {
    const earlier = before.peers.find(({ id }) => id === peer.id);
    const rate = (names: readonly string[]) =>
      names.reduce((sum, name) => sum + growth(peer, earlier, name), 0) / seconds;
    const [votes, appends, snapshots] = [rate(VOTES), rate(APPENDS), rate(SNAPSHOTS)];
    return {
      from: after.node,
      to: peer.id,
      kind: dominantKind(votes, snapshots, appends),
      perSecond: votes + appends + snapshots + rate(OTHERS),
      bytesPerSecond: rate(["bytes"]),
    };
  });
}

function growth(peer: LivePeer, earlier: LivePeer | undefined, name: string): number {
  const now = peer.sent[name] ?? 0;
  const then = earlier?.sent[name] ?? 0;
  return now >= then ? now - then : now;
}

function dominantKind(votes: number, snapshots: number, appends: number): FlowKind {
  if (votes > 0) return "votes";
  if (snapshots > 0) return "snapshot";
  return appends > 0 ? "append" : "quiet";
}
