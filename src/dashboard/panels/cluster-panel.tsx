/** Shows the nodes, the links between them, and actions for the selected node. */
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { mayOperate } from "../../client/admin/own-rights";
import type { ClientError, SnapshotAnswer } from "../../client/index";
import { attempt } from "../live/clients";
import { formatBytes, formatCount, formatRate } from "../view/formats";
import {
  type Curve,
  curveBetween,
  type Flow,
  type FlowKind,
  layOutRing,
  type NodePosition,
} from "../view/links";
import { type NodeView, roleTitle } from "../view/node-view";
import { Confirmation } from "./confirmation";
import { Outcome } from "./outcome";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { useSize } from "./use-size";

export function ClusterPanel() {
  const { cluster, shownNode } = usePage();
  const quorum = cluster.status.value?.quorum;
  const note = cluster.isUnreachable.value
    ? "no node responds"
    : quorum && `${quorum.reachable} of ${quorum.voters} voters reachable, ${quorum.needed} needed`;
  const node = shownNode.value;
  const rights = cluster.rights.value;
  return (
    <Panel id="cluster" title="Cluster" note={note}>
      <ClusterFigure />
      {node !== null && (
        <>
          <p class="node-standing">
            <b>Node {node.id}</b> {describeNode(node)}
          </p>
          {rights === null || mayOperate(rights) ? (
            <NodeActions node={node} />
          ) : (
            <p class="aside">
              This account is not allowed to take snapshots or transfer leadership.
            </p>
          )}
        </>
      )}
    </Panel>
  );
}

const describeNode = ({ address, connectivity, role, state, term }: NodeView): string =>
  [
    ...(connectivity === "lost"
      ? ["no response"]
      : [roleTitle(role, state), `term ${term ?? "–"}`]),
    address ?? "address unknown",
  ].join(" · ");

interface Link {
  readonly from: NodePosition;
  readonly to: NodePosition;
  readonly flow: Flow | null;
  /** Why the link is down; null if it is open. */
  readonly fault: string | null;
}

/** The size in CSS pixels that is used until the figure has been measured. */
const INITIAL_SIZE = { width: 520, height: 340 };

/** Draws the cluster: nodes on a ring, and the messages between them. */
function ClusterFigure() {
  const { cluster, leader } = usePage();
  const box = useRef<HTMLDivElement>(null);
  const measured = useSize(box);
  const size = measured.width > 0 ? measured : INITIAL_SIZE;
  const nodes = cluster.nodes.value;
  const positions = layOutRing(nodes.map(({ id }) => id));
  const links = useLinks(positions);
  return (
    <div class="cluster-figure" ref={box}>
      <svg viewBox={`0 0 ${size.width} ${size.height}`} aria-hidden="true">
        {links.map((link) => (
          <LinkLine
            key={`${link.from.id}-${link.to.id}`}
            link={link}
            bow={curveBetween(link.from, link.to, size)}
            isMain={link.from.id === leader.value?.id}
          />
        ))}
      </svg>
      {positions.map((position) => {
        const node = nodes.find(({ id }) => id === position.id);
        return node && <NodeCard key={position.id} node={node} place={position} />;
      })}
      <ul class="unseen">
        {links.map(({ fault, flow, from, to }) => (
          <li key={`${from.id}-${to.id}`}>
            Node {from.id} to node {to.id}:{" "}
            {fault ?? `${formatRate(flow?.perSecond ?? 0)} messages/s`}
          </li>
        ))}
      </ul>
    </div>
  );
}

/** The links in both directions between each two nodes, as the sender reports them. */
function useLinks(positions: readonly NodePosition[]): readonly Link[] {
  const { cluster } = usePage();
  const isUp = (id: number) =>
    cluster.nodes.value.some((node) => node.id === id && node.connectivity !== "lost");
  return positions.flatMap((from) => {
    const feed = cluster.feedOf(from.id);
    const isFresh = feed !== null && cluster.isFresh(feed);
    const peers = isFresh ? feed.live.value?.peers : undefined;
    return positions
      .filter(({ id }) => id !== from.id)
      .map((to) => {
        const peer = peers?.find(({ id }) => id === to.id);
        const isOpen = peer === undefined ? isUp(from.id) && isUp(to.id) : peer.link === "open";
        const fault = isOpen && peer?.healthy !== false ? null : (peer?.reason ?? "no response");
        const flow = feed?.flows.value.find((one) => one.to === to.id) ?? null;
        return { from, to, flow, fault };
      });
  });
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

/** A node in the figure, with its role. A click selects it. */
function NodeCard({ node, place: position }: { node: NodeView; place: NodePosition }) {
  const { chosenNode, leader, shownNode } = usePage();
  const isShown = shownNode.value?.id === node.id;
  const isHighlighted = leader.value?.id === node.id;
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
      onClick={() => {
        chosenNode.value = node.id;
      }}
    >
      <span class="node-name" title={node.name}>
        Node {node.id}
        {node.name && ` · ${node.name}`}
      </span>
      <span class="node-role">
        {isLost ? "No response" : roleTitle(role, state)}
        {!node.voter && !isLost && ", learner"}
      </span>
      <span class="node-facts">
        <span>
          term <b>{term ?? "–"}</b>
        </span>
        <span>
          commit <b>{formatCount(log?.commitIndex ?? null)}</b>
        </span>
      </span>
    </button>
  );
}

/** Allows for a large snapshot; the query sets the same limit on the node. */
const SNAPSHOT_TIMEOUT_MS = 60_000;
const TRANSFER_TIMEOUT_MS = 10_000;

type PendingAction = "transfer" | "snapshot";

const SNAPSHOT_DESCRIPTION =
  "The node writes its state to disk, then deletes the log entries that the previous snapshot " +
  "contains. Reads and writes continue.";
const TRANSFER_DESCRIPTION =
  "The leader pauses writes, brings the log of the new leader up to date, and triggers an " +
  "election. Writes are delayed by a few milliseconds.";

/** Buttons to take a snapshot and to transfer leadership. */
function NodeActions({ node }: { node: NodeView }) {
  const { cluster, leader } = usePage();
  const pendingAction = useSignal<PendingAction | null>(null);
  const outcome = useSignal<string | ClientError | null>(null);
  const voters = cluster.nodes.value.filter(({ id, voter }) => voter && id !== leader.value?.id);
  const done = () => {
    pendingAction.value = null;
  };
  const takeSnapshot = async () => {
    const client = cluster.feedOf(node.id)?.client(SNAPSHOT_TIMEOUT_MS);
    if (client === undefined) return;
    const describe = ({ bytes: length, index }: SnapshotAnswer) =>
      `Node ${node.id} has a snapshot up to index ${formatCount(index)}, ${formatBytes(length)}.`;
    outcome.value = await attempt(client.snapshot().then(describe));
  };
  const transfer = async (to: string) => {
    const options = { timeoutMs: TRANSFER_TIMEOUT_MS };
    const call = cluster.client().transferLeadership(to === "" ? null : Number(to), options);
    outcome.value = await attempt(
      call.then(({ leader_id: id }) => `Node ${id} is the leader now.`),
    );
  };
  return (
    <footer class="panel-foot">
      <button
        type="button"
        disabled={node.connectivity !== "live"}
        onClick={() => {
          pendingAction.value = "snapshot";
        }}
      >
        Take snapshot
      </button>
      <button
        type="button"
        disabled={leader.value === null || voters.length === 0}
        onClick={() => {
          pendingAction.value = "transfer";
        }}
      >
        Transfer leadership
      </button>
      {pendingAction.value === "snapshot" && (
        <Confirmation
          title={`Take a snapshot on node ${node.id}?`}
          description={SNAPSHOT_DESCRIPTION}
          confirmLabel="Take snapshot"
          onDone={done}
          onConfirm={takeSnapshot}
        />
      )}
      {pendingAction.value === "transfer" && (
        <Confirmation
          title={`Transfer leadership from node ${leader.value?.id ?? "?"}?`}
          description={TRANSFER_DESCRIPTION}
          confirmLabel="Transfer"
          choices={successors(voters)}
          onDone={done}
          onConfirm={transfer}
        />
      )}
      <Outcome of={outcome} />
    </footer>
  );
}

const successors = (voters: readonly NodeView[]) => ({
  label: "To",
  options: [
    { value: "", title: "the best voter" },
    ...voters.map(({ id }) => ({ value: `${id}`, title: `node ${id}` })),
  ],
});
