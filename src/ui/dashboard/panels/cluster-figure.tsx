/** Draws the nodes and their links, for the dashboard and the incident report. */

import { useRef } from "preact/hooks";
import { nodeName } from "../live/node-names";
import { formatCount, formatRate } from "../view/formats";
import {
  type Curve,
  curveBetween,
  type Flow,
  type FlowKind,
  layOutRing,
  type NodePosition,
} from "../view/links";
import { findLeader, type NodeView, roleTitle } from "../view/node-view";
import { type Band, layOutSides, type Side } from "../view/partition";
import { useSize } from "./use-size";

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
  const positions = split?.positions ?? layOutRing(nodes.map(({ id }) => id));
  const links = positions.flatMap((from) =>
    positions.flatMap((to): Link[] => {
      const state = from === to ? null : linkState(from.id, to.id);
      return state === null ? [] : [{ ...state, from, to }];
    }),
  );
  return (
    <div class="cluster-figure" ref={box} style={{ minHeight: split ? `${split.heightPx}px` : "" }}>
      {split?.bands.map((band) => (
        <SideBand key={band.ids.join()} band={band} />
      ))}
      <svg viewBox={`0 0 ${size.width} ${size.height}`} aria-hidden="true">
        {links.filter(isWithinSide).map((link) => (
          <LinkLine
            key={`${link.from.id}-${link.to.id}`}
            link={link}
            bow={curveBetween(link.from, link.to, size)}
            isMain={split === null && link.from.id === leaderId}
          />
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
      <ul class="unseen">
        {links.map(({ fault, flow, from, to }) => (
          <li key={`${from.id}-${to.id}`}>
            Node {nodeName(from.id)} to node {nodeName(to.id)}:{" "}
            {fault ?? (flow === null ? "open" : `${formatRate(flow.perSecond)} messages/s`)}
          </li>
        ))}
      </ul>
    </div>
  );
}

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

function LinkLine({ bow, isMain, link }: { link: Link; bow: Curve; isMain: boolean }) {
  const { fault, flow } = link;
  const kind = fault !== null ? "broken" : (flow?.kind ?? "quiet");
  const isFlowing = fault === null && flow !== null && flow.perSecond > 0;
  return (
    <g class="link" data-kind={kind}>
      <path class="link-line" d={bow.path} />
      {isFlowing && (
        <path class="link-flow" data-pace={animationSpeed(flow.perSecond)} d={bow.path} />
      )}
      {isMain && isFlowing && (
        <text class="link-rate" x={bow.label.x} y={bow.label.y} text-anchor={bow.label.anchor}>
          {formatRate(flow.perSecond)}/s {KIND_TITLES[flow.kind]}
        </text>
      )}
    </g>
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
