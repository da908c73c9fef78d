/** Draws the nodes and their links, for the dashboard and the incident report. */

import { useRef } from "preact/hooks";
import { nodeName } from "../live/node-names";
import { formatCount, formatRate } from "../view/formats";
import {
  cardWidthMax,
  curveBetween,
  type Flow,
  type FlowKind,
  labelPosition,
  layOutRing,
  type NodePosition,
} from "../view/links";
import { findLeader, type NodeView, roleTitle } from "../view/node-view";
import { type Band, layOutSides, type Side } from "../view/partition";
import { type Size, useSize } from "./use-size";

export interface LinkState {
  /** Null if the rate of messages is unknown. */
  readonly flow: Flow | null;
  /** Why the link is down; null if it is open. */
  readonly fault: string | null;
}

interface Link extends LinkState {
  readonly from: NodePosition;
  readonly to: NodePosition;
}

interface ClusterFigureProps {
  readonly nodes: readonly NodeView[];
  /** Returns null for a link that is not drawn. */
  readonly linkState: (from: number, to: number) => LinkState | null;
  /** The sides of a network partition. The default is none. */
  readonly sides?: readonly Side[];
  readonly shownId: number | null;
  readonly onChoose: (id: number) => void;
}

/** The size in CSS pixels that is used until the figure has been measured. */
const INITIAL_SIZE = { width: 520, height: 340 };

/** Draws the cluster: nodes on a ring or grouped by side, and the messages between them. */
export function ClusterFigure({
  linkState,
  nodes,
  onChoose,
  shownId,
  sides = [],
}: ClusterFigureProps) {
  const leaderId = findLeader(nodes)?.id;
  const box = useRef<HTMLDivElement>(null);
  const measured = useSize(box);
  const size = measured.width > 0 ? measured : INITIAL_SIZE;
  const split = sides.length > 0 ? layOutSides(sides) : null;
  const isWithinSide = ({ from, to }: Link) =>
    sides.every(({ ids }) => ids.includes(from.id) === ids.includes(to.id));
  const ids = nodes.map(({ id }) => id);
  const { heightPx, positions } = split ?? layOutRing(ids, size.width);
  const style = {
    minHeight: `${split ? heightPx : Math.max(heightPx, INITIAL_SIZE.height)}px`,
    "--card-width-max": `${cardWidthMax(size.width)}px`,
  };
  const links = positions.flatMap((from) =>
    positions.flatMap((to): Link[] => {
      const state = from === to ? null : linkState(from.id, to.id);
      return state === null ? [] : [{ ...state, from, to }];
    }),
  );
  return (
    <div class="cluster-figure" ref={box} style={style}>
      {split?.bands.map((band) => (
        <SideBand key={band.ids.join()} band={band} />
      ))}
      <svg viewBox={`0 0 ${size.width} ${size.height}`} aria-hidden="true">
        {links.filter(isWithinSide).map((link) => (
          <LinkLine key={`${link.from.id}-${link.to.id}`} link={link} size={size} />
        ))}
        {links
          .filter(({ from }) => split === null && from.id === leaderId)
          .map((link) => (
            <LinkRate key={link.to.id} link={link} size={size} />
          ))}
      </svg>
      {positions.map((position) => {
        const node = nodes.find(({ id }) => id === position.id);
        return (
          node && (
            <NodeCard
              key={node.id}
              node={node}
              position={position}
              isShown={node.id === shownId}
              isHighlighted={node.id === leaderId}
              onChoose={onChoose}
            />
          )
        );
      })}
      <LinkList links={links} />
    </div>
  );
}

/** The links as text, for screen readers. */
const LinkList = ({ links }: { links: readonly Link[] }) => (
  <ul class="unseen">
    {links.map(({ fault, flow, from, to }) => (
      <li key={`${from.id}-${to.id}`}>
        Node {nodeName(from.id)} to node {nodeName(to.id)}:{" "}
        {fault ?? (flow === null ? "open" : `${formatRate(flow.perSecond)} messages/s`)}
      </li>
    ))}
  </ul>
);

function SideBand({ band: { height, ids, kind, title, top } }: { band: Band }) {
  return (
    <p
      class="partition-side"
      data-side={kind}
      data-nodes={ids.join()}
      style={{ top: `${top * 100}%`, height: `${height * 100}%` }}
    >
      {top > 0 && kind !== "lost" && <span class="partition-divider">network partition</span>}
      {title}
      <span class="unseen">: node {ids.map((id) => nodeName(id)).join(", ")}</span>
    </p>
  );
}

const KIND_TITLES: Readonly<Record<FlowKind, string>> = {
  votes: "votes",
  snapshot: "snapshot",
  append: "AppendEntries",
  quiet: "",
};

function LinkLine({ link: { fault, flow, from, to }, size }: { link: Link; size: Size }) {
  const path = curveBetween(from, to, size);
  const kind = fault !== null ? "broken" : (flow?.kind ?? "quiet");
  const isFlowing = fault === null && flow !== null && flow.perSecond > 0;
  return (
    <g class="link" data-kind={kind}>
      <path class="link-line" d={path} />
      {isFlowing && <path class="link-flow" data-pace={animationSpeed(flow.perSecond)} d={path} />}
    </g>
  );
}

/** The rate of messages on a link, above the card of the node that receives them. */
function LinkRate({ link: { fault, flow, to }, size }: { link: Link; size: Size }) {
  if (fault !== null || flow === null || flow.perSecond === 0) return null;
  return (
    <text class="link-rate" {...labelPosition(to, size)}>
      {formatRate(flow.perSecond)}/s {KIND_TITLES[flow.kind]}
    </text>
  );
}

/** Maps a message rate to one of three animation speeds. */
const animationSpeed = (perSecond: number): "slow" | "steady" | "busy" =>
  perSecond < 5 ? "slow" : perSecond < 200 ? "steady" : "busy";

interface NodeCardProps {
  readonly node: NodeView;
  readonly position: NodePosition;
  readonly isShown: boolean;
  readonly isHighlighted: boolean;
  readonly onChoose: (id: number) => void;
}

/** A node in the figure, with its role. A click selects it. */
function NodeCard({ isHighlighted, isShown, node, onChoose, position }: NodeCardProps) {
  const { log, connectivity, role, state, term } = node;
  const isLost = connectivity === "lost";
  return (
    <button
      type="button"
      class="node"
      data-node={node.id}
      data-role={isLost ? "lost" : role}
      data-presence={connectivity}
      data-lit={String(isHighlighted)}
      aria-pressed={isShown}
      style={{ left: `${position.x * 100}%`, top: `${position.y * 100}%` }}
      onClick={() => onChoose(node.id)}
    >
      <span class="node-name" title={node.name}>
        Node {node.name ?? node.id}
        {node.name && ` · ID ${node.id}`}
      </span>
      <span class="node-role">
        {isLost ? "No response" : roleTitle(role, state)}
        {!node.voter && !isLost && ", learner"}
      </span>
      <span class="node-facts">
        <span>
          term <b>{term ?? "–"}</b>
        </span>
        {log !== null && (
          <span>
            commit <b>{formatCount(log.commitIndex)}</b>
          </span>
        )}
      </span>
    </button>
  );
}
