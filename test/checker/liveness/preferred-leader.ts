/** Liveness check that leadership settles on a voter with the highest priority, and stays there. */
import { textToKey } from "../../../src/model/key";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { PREFERRED_LEADS } from "../check-names";
import type { Run } from "../run";
import { quorumOf } from "./core";

type Core = readonly SimulatedNode[];

/** A failed transfer is retried after 10 election timeouts. The rest is for the election. */
const SPARE_TIMEOUTS = 16;
/** The mean pause between the requests that run through the transfers. */
const REQUEST_PAUSE_MS = 150;
const REQUEST_TIMEOUT_MS = 2000;
/** Above the IDs of the clients that actions create. */
const FIRST_CLIENT = 200_000;

/** Each wait must end with a better leader. A voter with a shorter wait may lead in between. */
export function checkPreferredLeader(run: Run, core: Core): void {
  const { cluster, priorities, scenario } = run;
  const { electionTimeoutMs } = scenario.setup.timing;
  const { voters } = quorumOf(run, core);
  const [best] = voters.toSorted((a, b) => priorities.of(b) - priorities.of(a));
  if (best === undefined) return;
  const leadingPriority = () => {
    const leader = cluster.leader();
    return leader === null ? 0 : priorities.of(leader);
  };
  const stopRequests = sendRequests(run, core);
  for (
    let current = leadingPriority();
    current < priorities.of(best);
    current = leadingPriority()
  ) {
    const boundMs = priorities.waitMsMax(best) + SPARE_TIMEOUTS * electionTimeoutMs;
    if (cluster.runUntil(() => leadingPriority() > current, boundMs)) continue;
    const detail = `priority ${current} leads instead of node ${best.id} for ${boundMs} ms`;
    cluster.violate(PREFERRED_LEADS, detail);
  }
  stopRequests();
  const leader = cluster.leader();
  const term = inspect(leader)?.context.currentTerm;
  cluster.run(priorities.firstWaitMs + 2 * electionTimeoutMs);
  if (cluster.leader() === leader && inspect(leader)?.context.currentTerm === term) return;
  cluster.violate(PREFERRED_LEADS, `node ${leader?.id} does not keep the leadership`);
}

/** Sends reads and writes whose results are checked. Returns a function that stops them. */
function sendRequests({ clients, cluster, scenario }: Run, core: Core): () => void {
  const random = cluster.random.fork("preferred leader");
  let client = FIRST_CLIENT;
  let isOver = false;
  const request = () => {
    if (isOver) return;
    const [node, key] = [random.pick(core), random.pick(scenario.setup.keys)];
    const value = { kind: "text", text: `of client ${++client}` } as const;
    const target = { key: textToKey(key), condition: null, idempotencyKey: null };
    if (random.chance(0.5)) clients.read(client, node, key, REQUEST_TIMEOUT_MS);
    else clients.write(client, node, { op: "set", ...target, value }, REQUEST_TIMEOUT_MS);
    cluster.clock.schedule(random.exponential(REQUEST_PAUSE_MS), request);
  };
  cluster.clock.schedule(0, request);
  return () => {
    isOver = true;
  };
}
