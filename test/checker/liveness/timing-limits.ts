/**
 * Random runs demand progress only where the manual promises it. Elsewhere they check safety, and
 * that the cluster recovers once its hardware does. Scripts on slow hardware are never exempt.
 */
import { majority } from "../../../src/machines/raft/context";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { applyConditions, exchangeMs, isWithinLimits, limitedConditions } from "../conditions";
import type { Run } from "../run";
import { quorumOf } from "./core";
import { Traffic } from "./traffic";

type Nodes = readonly SimulatedNode[];

/** How long an exempt run stays slow: about four terms. */
const SAFETY_EXCHANGES = 20;

/** Returns the nodes whose hardware is now within the limits. */
export function timelyNodes(run: Run, nodes: Nodes): Nodes {
  // The exemption limits the conditions for the rest of the run.
  if (run.exemptions.used.has("slowMajority")) return nodes;
  const hasPeers = nodes.length > 1;
  return nodes.filter(({ host }) => isWithinLimits(run.scenario.setup, host, hasPeers));
}

/** Whether slow hardware leaves `healthy` without a majority of the voters within the limits. */
export function lacksTimelyMajority(run: Run, healthy: Nodes): boolean {
  const { setup } = run.scenario;
  const timely = timelyNodes(run, healthy);
  if (timely.length === healthy.length) return false;
  const isFounded = run.globalState.leaders.size > 0;
  return isFounded ? quorumOf(run, timely).spare < 0 : timely.length < majority(setup.nodes);
}

/**
 * Call this before demanding progress of `healthy`. If none is promised, it sends requests that may
 * fail, and then speeds the hardware up to the limits. The caller then checks the recovery.
 */
export function returnToLimits(run: Run, healthy: Nodes): void {
  if (!run.exemptions.applies("slowMajority", lacksTimelyMajority(run, healthy))) return;
  const { cluster, scenario } = run;
  const traffic = new Traffic(run, healthy);
  cluster.run(SAFETY_EXCHANGES * exchangeMs(scenario.setup));
  traffic.stop();
  applyConditions(cluster, limitedConditions(scenario.setup));
  cluster.run(exchangeMs(scenario.setup));
}
