/** Computes the positions of nodes and links, and the message rates on the links. */
import type { LiveAnswer } from "../../../client/index";

type LivePeer = LiveAnswer["peers"][number];

export interface NodePosition {
  readonly id: number;
  /** From 0 at the left or top to 1 at the right or bottom. */
  readonly x: number;
  readonly y: number;
}

/** The largest size of a node's card, and the space above it for a label. In CSS pixels. */
const CARD_WIDTH_MAX = 220;
export const CARD_HEIGHT = 84;
export const LABEL_HEIGHT = 22;
/** The space around a card, which includes the outline of the selected one. */
const CARD_MARGIN = 6;
const ROW_HEIGHT = LABEL_HEIGHT + CARD_HEIGHT + CARD_MARGIN;
/** The largest horizontal radius of the ring, as a fraction of the figure's width. */
const RADIUS_MAX = 0.33;

/** The width that a card may take, so that two fit side by side in a figure of `width` pixels. */
export const cardWidthMax = (width: number): number => Math.min(CARD_WIDTH_MAX, 0.44 * width);

/**
 * Places the nodes clockwise from the top, in rows of at most two. A row has space for its cards
 * and their labels if the figure is at least `heightPx` high.
 */
export function layOutRing(ids: readonly number[], width: number) {
  const count = ids.length;
  const rows = count <= 2 ? 1 : Math.floor(count / 2) + 1;
  const heightPx = rows * ROW_HEIGHT;
  const halfCard = (cardWidthMax(width) / 2 + CARD_MARGIN) / width;
  const radius = Math.min(RADIUS_MAX, 0.5 - halfCard);
  const yOf = (row: number) => (row * ROW_HEIGHT + LABEL_HEIGHT + CARD_HEIGHT / 2) / heightPx;
  const positions = ids
    .toSorted((one, other) => one - other)
    .map((id, at): NodePosition => {
      if (count === 2) return { id, x: at === 0 ? 0.5 - radius : 0.5 + radius, y: yOf(0) };
      const row = Math.min(at, count - at);
      const isAlone = row === 0 || row === count / 2;
      const offset = Math.max(halfCard, radius * Math.sin((2 * Math.PI * row) / count));
      const x = isAlone ? 0.5 : at === row ? 0.5 + offset : 0.5 - offset;
      return { id, x, y: yOf(row) };
    });
  return { heightPx, positions };
}

interface FigureSize {
  readonly width: number;
  readonly height: number;
}

/** The centre of the label above a node's card. **Units**: CSS pixels. */
export const labelPosition = ({ x, y }: NodePosition, size: FigureSize) => ({
  x: x * size.width,
  y: y * size.height - (CARD_HEIGHT + LABEL_HEIGHT) / 2,
});

/** The SVG path from `one` to `other`, bent to the right. **Units**: CSS pixels. */
export function curveBetween(one: NodePosition, other: NodePosition, size: FigureSize): string {
  const [x1, y1] = [one.x * size.width, one.y * size.height];
  const [x2, y2] = [other.x * size.width, other.y * size.height];
  const length = Math.hypot(x2 - x1, y2 - y1) || 1;
  const offset = Math.min(28, length / 6);
  const [bendX, bendY] = [(-(y2 - y1) / length) * offset, ((x2 - x1) / length) * offset];
  const point = (x: number, y: number) => `${Math.round(x * 10) / 10} ${Math.round(y * 10) / 10}`;
  const control = point((x1 + x2) / 2 + bendX, (y1 + y2) / 2 + bendY);
  return `M${point(x1, y1)}Q${control} ${point(x2, y2)}`;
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
