/** Draws the nodes, their links and the messages in flight. It renders with every frame. */
import type { Scene, SceneNode } from "../engine/scene";
import type { Player } from "../live/player";

const WIDTH = 440;
const HEIGHT = 316;
const RADIUS = 37;
const TIMER_RADIUS = RADIUS + 5;
/** Requests and replies travel on opposite sides of their link. */
const LANE = 9;
const CHARACTER_WIDTH = 6.6;

interface Point {
  readonly x: number;
  readonly y: number;
}

/** The centres of the nodes, by cluster size. */
const PLACES: Readonly<Record<number, readonly (readonly [number, number])[]>> = {
  3: [
    [220, 50],
    [370, 246],
    [70, 246],
  ],
  4: [
    [90, 50],
    [350, 50],
    [350, 246],
    [90, 246],
  ],
  5: [
    [220, 46],
    [388, 118],
    [316, 252],
    [124, 252],
    [52, 118],
  ],
};

const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

export function Ring({ chosen, player }: { player: Player; chosen: number | null }) {
  const scene = player.frame.value?.scene;
  if (scene === undefined) return null;
  const centre = (id: number): Point => {
    const [x = 0, y = 0] = PLACES[scene.nodes.length]?.[id - 1] ?? [];
    return { x, y };
  };
  const isCut = (from: number, to: number) =>
    scene.links.some(
      ({ a, b, isCut }) => isCut && a === Math.min(from, to) && b === Math.max(from, to),
    );
  const choose = ({ target }: Event) => {
    const id = target instanceof Element && target.closest<SVGElement>(".node")?.dataset.id;
    if (id) player.chosenNode.value = Number(id);
  };
  return (
    <svg
      class="ring"
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      role="img"
      aria-label={describe(scene)}
      onPointerDown={choose}
    >
      {scene.links.map(({ a, b, isCut }) => (
        <Link key={`${a}-${b}`} from={centre(a)} to={centre(b)} isCut={isCut} />
      ))}
      {scene.nodes.map((node) => (
        <Node key={node.id} node={node} at={centre(node.id)} isChosen={node.id === chosen} />
      ))}
      {scene.flights.map((flight) => (
        <Message
          key={flight.id}
          flight={flight}
          from={centre(flight.from)}
          to={centre(flight.to)}
          isLost={isCut(flight.from, flight.to)}
        />
      ))}
    </svg>
  );
}

const titleOf = ({ process, role }: SceneNode): string => (process === "running" ? role : process);

function describe({ links, nodes }: Scene): string {
  const roles = nodes.map((node) => `Node ${node.id}: ${titleOf(node)}, term ${node.term}.`);
  const cuts = links.flatMap(({ a, b, isCut }) => (isCut ? [`Link ${a} to ${b} is cut.`] : []));
  return [...roles, ...cuts].join(" ");
}

function Link({ from, isCut, to }: { from: Point; to: Point; isCut: boolean }) {
  const middle = `${(from.x + to.x) / 2} ${(from.y + to.y) / 2}`;
  return (
    <g class="link" data-cut={isCut}>
      <line x1={from.x} y1={from.y} x2={to.x} y2={to.y} />
      {isCut && <path d={`M${middle}m-5 -5l10 10m0 -10l-10 10`} />}
    </g>
  );
}

function Node({ at, isChosen, node }: { node: SceneNode; at: Point; isChosen: boolean }) {
  const { hasSlowDisk, id, term, timer, votedFor } = node;
  const vote = votedFor === null ? "" : `voted for ${votedFor === id ? "itself" : votedFor}`;
  const left = timer !== null && reducedMotion.matches ? Math.ceil(timer * 4) / 4 : timer;
  return (
    <g
      class="node"
      data-id={id}
      data-title={titleOf(node)}
      data-chosen={isChosen}
      transform={`translate(${at.x} ${at.y})`}
    >
      {left !== null && (
        <circle
          class="node-timer"
          r={TIMER_RADIUS}
          pathLength={1}
          stroke-dasharray={`${left.toFixed(3)} 1`}
          transform="rotate(-90)"
        />
      )}
      <circle class="node-body" r={RADIUS} />
      <text class="node-name" y={-12}>
        Node {id}
      </text>
      <text class="node-role" y={4}>
        {titleOf(node)}
      </text>
      <text y={19}>term {term}</text>
      <text class="node-note" y={RADIUS + 21}>
        {[vote, hasSlowDisk ? "slow disk" : ""].filter(Boolean).join(", ")}
      </text>
    </g>
  );
}

interface MessageProps {
  readonly flight: Scene["flights"][number];
  readonly from: Point;
  readonly to: Point;
  /** A message on a cut link gets no further than the cut. */
  readonly isLost: boolean;
}

function Message({ flight, from, isLost, to }: MessageProps) {
  const { isReply, kind, text } = flight;
  if (isLost && flight.progress > 0.5) return null;
  const progress = reducedMotion.matches ? 0.35 : flight.progress;
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length];
  const margin = RADIUS + 12 + (text.length * CHARACTER_WIDTH * Math.abs(dx)) / 2;
  const travelled = margin + progress * Math.max(0, length - 2 * margin);
  const [x, y] = [from.x + dx * travelled - dy * LANE, from.y + dy * travelled + dx * LANE];
  const width = text.length * CHARACTER_WIDTH + 12;
  return (
    <g
      class="message"
      data-kind={kind}
      data-reply={isReply}
      transform={`translate(${x.toFixed(1)} ${y.toFixed(1)})`}
    >
      {text === "" ? (
        <circle r={4} />
      ) : (
        <rect x={-width / 2} y={-9} width={width} height={18} rx={9} />
      )}
      {text !== "" && <text y={4}>{text}</text>}
    </g>
  );
}
