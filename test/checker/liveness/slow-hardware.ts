/** Liveness under lasting conditions. Every bound grows by the time that the hardware needs. */
import { textToKey } from "../../../src/model/key";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { toCommand } from "../../../src/simulation/cluster/write-call";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { PROGRESS, STABLE_TERMS } from "../check-names";
import { applyConditions, exchangeMs, recoveryDelayMs } from "../conditions";
import type { Run } from "../run";
import { checkAddressesUpdated, checkLearnersPromoted, checkRemovedNodesStop } from "./departures";
import { checkDisksBound } from "./leadership-liveness";
import { checkLinksOpen } from "./link-liveness";
import { isQuotaFull } from "./quota-space";

type Core = readonly SimulatedNode[];

/** A request is forwarded, waits for the batch in flight and a running sync, and is replicated. */
export const REQUEST_EXCHANGES_MAX = 5;
const REQUEST_MS = 2000;
const RETRY_MS = 500;
/** At 1 Mbit/s, it occupies a link for more than two election timeouts. */
const LARGE_BYTES = 150_000;
const SMALL_BYTES = 40;
/** A leader that a delayed message deposes gets successors. */
const LEADERS_MAX = 3;

/**
 * Checks that the core serves requests, keeps its leader, replaces one that is killed, and settles.
 * Then it ends the conditions, so that the other checks demand full speed after a slow period.
 */
export function checkSlowProgress(run: Run, core: Core, progressMs: number): void {
  const { cluster, scenario } = run;
  const serve = (nodes: Core, bytes: number) => demandService(run, nodes, bytes, progressMs);
  const { conditions, quotaBytes, requestLimits } = scenario.setup;
  const largestBytes = Math.min(LARGE_BYTES, (requestLimits?.requestBytesMax ?? Infinity) / 2);
  const bytes = conditions?.bytesPerMs && quotaBytes === undefined ? largestBytes : SMALL_BYTES;
  const leaderTerm = () => inspect(cluster.leader())?.context.currentTerm;
  serve(core, 0);
  for (let leaders = 1; ;) {
    const term = leaderTerm();
    const { transferCount } = run.priorities;
    serve(core.slice(0, 1), bytes);
    if (term !== undefined && term === leaderTerm()) break;
    // The write did not cause this election.
    if (run.priorities.transferCount > transferCount) continue;
    if (leaders++ === LEADERS_MAX) cluster.violate(STABLE_TERMS, "every write causes an election");
  }
  // The supervisor of the liveness phase restarts it.
  cluster.act(() => cluster.leader()?.kill());
  serve(core, 0);
  const slowMs = recoveryDelayMs(scenario.setup) + catchUpMs(run);
  checkDisksBound(run, core, slowMs);
  checkLearnersPromoted(run, core, slowMs);
  checkAddressesUpdated(run, core, slowMs);
  checkRemovedNodesStop(run, core, slowMs);
  checkCaughtUp(run, core, progressMs + slowMs);
  checkLinksOpen(run, core, slowMs);
  run.watchers.checkDelivered(core, slowMs);
  applyConditions(cluster, null);
  cluster.run(exchangeMs(scenario.setup));
}

/**
 * All nodes must follow one leader, and sync and apply everything that is committed now. The target
 * is fixed, because a slow cluster with leases or clients may always have an entry in flight.
 */
function checkCaughtUp({ cluster, globalState }: Run, core: Core, boundMs: number): void {
  const index = globalState.committedIndex;
  const isBehind = ({ running, witness }: SimulatedNode) =>
    running === null ||
    inspect(running).raft.roleStatus.leaderId !== cluster.leader()?.id ||
    Math.min(running.actor.appliedIndex, witness.durableIndex) < index;
  if (cluster.runUntil(() => !core.some(isBehind), boundMs)) return;
  const ids = core.filter(isBehind).map(({ id }) => id);
  cluster.violate(PROGRESS, `after ${boundMs} ms, nodes ${ids} lack the leader or entry ${index}`);
}

/** Each node must commit a write of `bytes`, serve a linearizable read, and report ready. */
export function demandService(run: Run, nodes: Core, bytes: number, progressMs: number): void {
  const { cluster, scenario } = run;
  const requestMs = REQUEST_MS + REQUEST_EXCHANGES_MAX * exchangeMs(scenario.setup, bytes);
  const context = trusted(requestMs);
  const waiting = new Map<SimulatedNode, string>();
  const send = (node: SimulatedNode, kind: "write" | "read"): void => {
    const settle = (end: unknown) => {
      const unready = kind === "read" ? node.running?.actor.handle.status.notReadyReason() : null;
      const problem = end instanceof Error || typeof end === "string" ? end : unready;
      if (problem) {
        waiting.set(node, `a ${kind} on node ${node.id}: ${problem}`);
        cluster.clock.schedule(RETRY_MS, () => send(node, kind));
      } else if (kind === "write") cluster.clock.schedule(0, () => send(node, "read"));
      else waiting.delete(node);
    };
    node.ask(settle, (actor, answer) => {
      if (kind === "write")
        inspect(actor).proposals.propose(writeOf(run, node, bytes), context, answer);
      else actor.handle.execute({ kind: "catchUp" }, context, answer);
    });
  };
  for (const node of nodes) {
    waiting.set(node, `node ${node.id} does not respond`);
    cluster.act(() => send(node, "write"));
  }
  const boundMs = progressMs + recoveryDelayMs(scenario.setup) + catchUpMs(run) + requestMs;
  if (cluster.runUntil(() => waiting.size === 0, boundMs)) return;
  cluster.violate(PROGRESS, `after ${boundMs} ms: ${[...waiting.values()].join("; ")}`);
}

const usedLabels = new WeakMap<Run, Map<string, number>>();

/** A node that resumes after a pause reads several requests at the same moment. */
function makeUnique(run: Run, label: string): string {
  const counts = usedLabels.get(run) ?? new Map<string, number>();
  const count = counts.get(label) ?? 0;
  usedLabels.set(run, counts.set(label, count + 1));
  return count === 0 ? label : `${label}-${count}`;
}

/** A set of a unique value, or a delete if `bytes` is 0 or does not fit the quota. */
export function writeOf(run: Run, { host }: SimulatedNode, bytes: number) {
  const target = { key: textToKey("slow"), condition: null, idempotencyKey: null };
  if (bytes === 0 || isQuotaFull(run, bytes, 1)) return toCommand({ op: "delete", ...target });
  const text = makeUnique(run, `slow-${host}-${run.cluster.clock.nowMs}`).padEnd(bytes, ".");
  return toCommand({ op: "set", ...target, value: { kind: "text", text } });
}

/** The time to send the largest snapshot, at one window of chunks per round trip. */
export function catchUpMs({ cluster, scenario }: Run): number {
  const { snapshotChunkBytes, snapshotChunksMax } = cluster.recipe.limits.window;
  const sizes = cluster.nodes.map((node) => inspect(node)?.context.snapshot?.byteLength ?? 0);
  const bytes = Math.max(...sizes);
  const windows = Math.ceil(bytes / (snapshotChunkBytes * snapshotChunksMax));
  const { setup } = scenario;
  return windows * (setup.conditions?.roundTripMs ?? 0) + exchangeMs(setup, bytes);
}
