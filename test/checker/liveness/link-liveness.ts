/**
 * Liveness checks for links: all links within the core open and stay open, and dead ones are
 * detected.
 */

import type { NodeId } from "../../../src/model/types";
import { StreamNetwork } from "../../../src/simulation/network/stream-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { LINKS_OPEN } from "../check-names";
import type { Run } from "../run";

/** Time to detect a dead link, back off and reconnect. */
const REOPENED_MS_MAX = 10_000;
/** Longer than any link timeout. */
const QUIET_MS = 7000;

/** Throws `InvariantViolation` if a link does not open or stay open. */
export function checkLinksOpen({ cluster }: Run, core: readonly SimulatedNode[], slowMs = 0): void {
  const { network } = cluster;
  const pairs = core.flatMap((from) =>
    core.filter((to) => to !== from).map((to) => ({ from, to })),
  );
  const links = () => pairs.map(({ from, to }) => network.linkOf(from.host, to.id));
  const named = (isAtFault: (position: number) => boolean) =>
    pairs.filter((_, position) => isAtFault(position)).map(({ from, to }) => `${from.id}→${to.id}`);

  if (!cluster.runUntil(() => !links().includes(null), REOPENED_MS_MAX + slowMs)) {
    const closed = links();
    cluster.violate(LINKS_OPEN, `not open: ${named((position) => closed[position] === null)}`);
  }
  // The message network has no link timeouts.
  if (!(network instanceof StreamNetwork)) return;
  const before = links();
  cluster.run(QUIET_MS);
  const after = links();
  const lost = named((position) => after[position] !== before[position]);
  if (lost.length > 0) cluster.violate(LINKS_OPEN, `links closed without a fault: ${lost}`);
  for (const { host, id } of core) {
    const { accepted, reached } = network.connectionsOf(host);
    const detail = `node ${id} reports ${reached} as reachable and has ${accepted} inbound links`;
    const isOfCore = (peer: NodeId) => core.some((node) => node.id === peer);
    if (!reached.every(isOfCore) || accepted !== core.length - 1)
      cluster.violate(LINKS_OPEN, detail);
  }
}
