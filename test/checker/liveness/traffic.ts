/** Steady requests, which show how long a group of nodes serves nothing. */
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import type { CheckName } from "../checks";
import { exchangeMs } from "../conditions";
import type { Run } from "../run";
import { REQUEST_EXCHANGES_MAX, writeOf } from "./slow-hardware";

/** The timeout of a request on fast hardware. */
const REQUEST_MS = 1000;
const PAUSE_MS = 500;
/** A request that was sent just before a recovery times out, and the next one follows a pause. */
export const RETRY_MS_MAX = REQUEST_MS + PAUSE_MS;

export interface ServiceDemand {
  readonly check: CheckName;
  /** The longest time without service. */
  readonly boundMs: number;
  /** The faults, for the message of a violation. */
  readonly faults: readonly string[];
}

/**
 * Each node repeats a write and a linearizable read. The group serves when any of its nodes
 * completes both, because a leader that misses one follower keeps its role.
 */
export class Traffic {
  readonly #run: Run;
  readonly #problems = new Map<SimulatedNode, string>();
  /** When the latest successful pair of requests started. */
  #servedFromMs = Number.NEGATIVE_INFINITY;
  #isOver = false;

  constructor(run: Run, nodes: readonly SimulatedNode[]) {
    this.#run = run;
    for (const node of nodes) run.cluster.clock.schedule(0, () => this.#request(node));
  }

  /** Runs for at least `durationMs`, and until requests that start afterwards have succeeded. */
  demand({ boundMs, check, faults }: ServiceDemand, durationMs = 0): void {
    const { cluster } = this.#run;
    const endMs = cluster.clock.nowMs + durationMs;
    let sinceMs: number;
    do {
      sinceMs = cluster.clock.nowMs;
      if (cluster.runUntil(() => this.#servedFromMs >= sinceMs, boundMs)) continue;
      const problems = [...this.#problems].map(([{ id }, problem]) => `node ${id}: ${problem}`);
      const detail = [`no service for ${boundMs} ms`, ...faults, ...problems].join("; ");
      cluster.violate(check, detail);
    } while (sinceMs < endMs);
  }

  stop(): void {
    this.#isOver = true;
  }

  #request(node: SimulatedNode): void {
    if (this.#isOver) return;
    const { cluster, scenario } = this.#run;
    const { clock } = cluster;
    const startMs = clock.nowMs;
    const context = trusted(REQUEST_MS + REQUEST_EXCHANGES_MAX * exchangeMs(scenario.setup));
    const repeat = () => clock.schedule(PAUSE_MS, () => this.#request(node));
    const onSuccess = (next: () => void) => (end: unknown) => {
      if (end instanceof Error || typeof end === "string") {
        this.#problems.set(node, `${end}`);
        repeat();
      } else clock.schedule(0, next);
    };
    const finish = () => {
      this.#servedFromMs = Math.max(this.#servedFromMs, startMs);
      this.#problems.delete(node);
      repeat();
    };
    const read = () =>
      node.ask(onSuccess(finish), (actor, answer) =>
        actor.handle.execute({ kind: "catchUp" }, context, answer),
      );
    node.ask(onSuccess(read), (actor, answer) =>
      inspect(actor).proposals.propose(writeOf(this.#run, node, 0), context, answer),
    );
  }
}
