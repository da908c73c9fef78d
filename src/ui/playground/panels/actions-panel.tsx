/** The reader's faults and requests. */
import { useSignal } from "@preact/signals";
import { Choice } from "../../dashboard/panels/choice";
import { Panel } from "../../dashboard/panels/panel";
import { type ClusterAction, type NODE_ACTIONS, SEED_MAX, WORD } from "../engine/plan";
import type { SceneNode } from "../engine/scene";
import type { Player } from "../live/player";
import { chosenNode, type PanelProps } from "./panel-props";

export function ActionsPanel(props: PanelProps) {
  const { player, run, scene } = props;
  const node = chosenNode(props);
  if (node === undefined) return null;
  const startNew = (nodes: 3 | 5) => {
    const seed = 1 + Math.floor(Math.random() * SEED_MAX);
    player.open({ ...run.plan, lesson: null, nodes, seed });
  };
  return (
    <Panel id="actions" title="Your turn" tools={<NodeChoice {...props} label="Node to act on" />}>
      <NodeButtons {...props} node={node} />
      <Requests {...props} node={node} />
      <h3>Cluster</h3>
      <div class="buttons">
        <Act player={player} action={{ kind: "heal" }} isIdle={!scene.links.some((l) => l.isCut)}>
          Heal all links
        </Act>
        <Act player={player} action={{ kind: "add" }}>
          Add a node
        </Act>
        {([3, 5] as const).map((nodes) => (
          <button key={nodes} type="button" onClick={() => startNew(nodes)}>
            New, {nodes} nodes
          </button>
        ))}
      </div>
    </Panel>
  );
}

export function NodeChoice(props: PanelProps & { label: string }) {
  return (
    <Choice
      label={props.label}
      options={props.scene.nodes.map(({ id }) => ({ value: id, title: `${id}` }))}
      chosen={chosenNode(props)?.id ?? 1}
      onChoose={(id) => {
        props.player.chosenNode.value = id;
      }}
    />
  );
}

interface ActProps {
  readonly player: Player;
  readonly action: ClusterAction;
  /** Whether the action would change nothing. The button keeps the focus, unlike a disabled one. */
  readonly isIdle?: boolean;
  readonly children: string;
}

function Act({ action, children, isIdle = false, player }: ActProps) {
  const press = () => {
    if (isIdle) return;
    // The choice must not follow the leadership away from the node that the reader works on.
    if ("node" in action) player.chosenNode.value = action.node;
    player.act(action);
  };
  return (
    <button type="button" aria-disabled={isIdle} onClick={press}>
      {children}
    </button>
  );
}

function NodeButtons({ node, player, run, scene }: PanelProps & { node: SceneNode }) {
  const { hasSlowDisk, id, process } = node;
  const isDown = process === "down";
  const button = (kind: (typeof NODE_ACTIONS)[number], title: string, isIdle = false) => (
    <Act player={player} action={{ kind, node: id }} isIdle={isIdle}>
      {title}
    </Act>
  );
  const peers = scene.nodes.map((peer) => peer.id).filter((peer) => peer !== id);
  return (
    <>
      <h3>Node {id}</h3>
      <div class="buttons">
        {isDown ? button("restart", "Restart") : button("kill", "Kill")}
        {process === "paused" ? button("resume", "Resume") : button("pause", "Pause node", isDown)}
        {hasSlowDisk ? button("fast-disk", "Fast disk") : button("slow-disk", "Slow disk")}
        {button("snapshot", "Snapshot", isDown)}
        {button(
          "isolate",
          "Isolate",
          peers.every((peer) => run.world.isCut(id, peer)),
        )}
        {peers.map((peer) => {
          const kind = run.world.isCut(id, peer) ? "connect" : "cut";
          return (
            <Act key={peer} player={player} action={{ kind, node: id, peer }}>
              {`${kind === "cut" ? "Cut" : "Heal"} ${id}–${peer}`}
            </Act>
          );
        })}
      </div>
    </>
  );
}

function Requests({ node: { id }, player, run }: PanelProps & { node: SceneNode }) {
  const key = useSignal("x");
  const value = useSignal("1");
  const write = (event: Event) => {
    event.preventDefault();
    player.act({ kind: "write", node: id, key: key.value, value: value.value });
    // The next write then differs from this one.
    if (/^\d{1,7}$/.test(value.value)) value.value = `${Number(value.value) + 1}`;
  };
  const field = (title: string, text: typeof key) => (
    <input
      type="text"
      aria-label={title}
      required
      maxLength={8}
      pattern={WORD.source}
      title="1 to 8 letters or digits"
      autocapitalize="none"
      value={text.value}
      onInput={({ currentTarget }) => {
        text.value = currentTarget.value;
      }}
    />
  );
  return (
    <>
      <h3>Client of node {id}</h3>
      <form class="buttons request" onSubmit={write}>
        {field("Key", key)}={field("Value", value)}
        <button type="submit">Write</button>
        <Act
          player={player}
          action={{ kind: "read", node: id, key: key.value }}
          isIdle={!WORD.test(key.value)}
        >
          Read
        </Act>
      </form>
      <ul class="requests" aria-live="polite">
        {run.world.clients.requests.toReversed().map(({ id, result, status, title }) => (
          <li key={id} data-status={status}>
            {title}: <b>{status === "pending" ? "waiting…" : result}</b>
          </li>
        ))}
      </ul>
    </>
  );
}
