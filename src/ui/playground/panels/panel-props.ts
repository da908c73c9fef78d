import type { Frame, Player } from "../live/player";

/** Every panel shows a frame, and sends the reader's input to the player. */
export interface PanelProps extends Frame {
  readonly player: Player;
}

/** The node that the reader has chosen. By default it is the leader. */
export function chosenNode({ player, run, scene }: PanelProps) {
  const wanted = player.chosenNode.value ?? run.world.leader;
  return scene.nodes.find(({ id }) => id === wanted) ?? scene.nodes[0];
}
