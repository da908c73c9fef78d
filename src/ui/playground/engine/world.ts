/** A simulated cluster with its clients, its safety checks, and the actions that change it. */
import { defaultLimits } from "../../../actors/limits";
import { messageOf } from "../../../base/thrown";
import type { RaftContext } from "../../../machines/raft/types";
import { SimulatedCluster, tinyStore } from "../../../simulation/cluster/cluster";
import { Simulation } from "../../../simulation/cluster/simulation";
import { TraceHash } from "../../../simulation/cluster/trace-hash";
import { commitRule } from "../../../simulation/invariants/commit-rule";
import { electionSafety } from "../../../simulation/invariants/election-safety";
import { GlobalState } from "../../../simulation/invariants/global-state";
import { leaderCompleteness } from "../../../simulation/invariants/leader-completeness";
import { logMatching } from "../../../simulation/invariants/log-matching";
import { calmNetwork } from "../../../simulation/network/network";
import type { SimulatedNode } from "../../../simulation/node/node";
import type { ProcessEnd } from "../../../simulation/node/observer";
import { Clients } from "./clients";
import { LATENCY_MS, Narrator } from "./narrator";
import { type PaperRule, RULES } from "./paper";
import { type ClusterAction, NODES_MAX, type Plan, PlanError, RUN_US_MAX, US_PER_MS } from "./plan";
import { explained, Steps } from "./steps";
import { machineWithout } from "./switches";

const TIMING = { electionTimeoutMs: 150, heartbeatIntervalMs: 50 };
const JITTER_MS_MEAN = 0.2;
const SYNC_MS = 2;
export const SLOW_SYNC_MS = 100;
/** Small, so that one large entry fills a message. */
export const MESSAGE_BYTES_MAX = 64 * 1024;
/** Longer than any run. */
const NEVER_MS = (1000 * RUN_US_MAX) / US_PER_MS;

/** The properties whose violation ends a run. */
export const PROPERTIES = [
  { title: "One leader per term", rule: RULES.electionSafety, check: electionSafety },
  { title: "Logs match", rule: RULES.logMatching, check: logMatching },
  { title: "Committed entries survive", rule: RULES.completeness, check: leaderCompleteness },
] as const;

export interface Violation {
  readonly rule: PaperRule;
  /** The invariant's own report. */
  readonly detail: string;
}

export class World {
  readonly steps = new Steps(() => this.nowUs);
  readonly narrator = new Narrator(this.steps, () => this.sim.nowMs);
  readonly sim: Simulation;
  readonly clients: Clients;
  readonly trace: TraceHash;
  readonly globalState: GlobalState;
  readonly slowDisks = new Set<number>();
  /** By title. One event can violate several properties. */
  readonly violations = new Map<string, Violation>();

  constructor({ nodes, seed, switchedOff }: Pick<Plan, "nodes" | "seed" | "switchedOff">) {
    const cluster = new SimulatedCluster({
      seed,
      nodes,
      timing: TIMING,
      limits: {
        ...defaultLimits,
        // The entry that sets the command level then precedes the reader's first write.
        levelCheckMs: 50,
        window: { ...defaultLimits.window, messageBytesMax: MESSAGE_BYTES_MAX },
      },
      // Browsers cannot compress snapshots, and the trace must be the same everywhere.
      storeLimits: { ...tinyStore, compressesSnapshots: false },
      compaction: { snapshotEntries: 200, snapshotIntervalMs: NEVER_MS },
      machine: machineWithout(switchedOff),
      watch: ({ id }) => this.narrator.watch(id),
    });
    // Links do not time out, so that failures are detected by Raft's timers, as in the paper.
    const delays = { latencyMs: LATENCY_MS, delayMsMean: JITTER_MS_MEAN, silenceMsMax: NEVER_MS };
    cluster.network.faults = { ...calmNetwork, ...delays };
    this.sim = new Simulation(cluster);
    this.trace = new TraceHash(cluster);
    this.globalState = new GlobalState(cluster);
    this.clients = new Clients(cluster, this.steps);
    cluster.observe(this.narrator.observer);
    cluster.observe({ onEnded: (node, end) => this.#onEnded(node, end) });
    this.#checkSafety(cluster);
    for (const node of cluster.nodes) this.#connectDisk(node);
    cluster.boot();
  }

  /** The violation of the first property in `PROPERTIES`, or null. */
  get violation(): Violation | null {
    if (this.violations.size === 0) return null;
    return PROPERTIES.flatMap(({ title }) => this.violations.get(title) ?? [])[0] ?? null;
  }
  get nowUs(): number {
    return Math.round(this.sim.nowMs * US_PER_MS);
  }
  get ids(): readonly number[] {
    return this.sim.nodes.map(({ id }) => id);
  }
  /** The running leader with the highest term, or null. */
  get leader(): number | null {
    return this.sim.cluster.leader()?.id ?? null;
  }

  /** The Raft context of a node, or its last one if it is down. */
  contextOf(id: number): RaftContext {
    const record = this.narrator.nodes.get(id);
    if (record === undefined) throw new PlanError(`There is no node ${id}.`);
    return record.context;
  }

  isCut(a: number, b: number): boolean {
    return this.sim.cluster.network.isCut(this.sim.node(a).id, this.sim.node(b).id);
  }

  /** Adds a step for something that the reader or a lesson did. */
  announce(text: string, rule: PaperRule | null = null): void {
    this.steps.add(explained(text, rule, "action"));
  }

  /** Throws `PlanError`, without any effect, if the action is impossible. */
  perform(action: ClusterAction): void {
    if ("node" in action) this.contextOf(action.node);
    switch (action.kind) {
      case "write":
        this.clients.write(action.node, action.key, action.value);
        break;
      case "read":
        this.clients.read(action.node, action.key);
        break;
      case "cut":
      case "connect":
        this.#changeLink(action.kind, action.node, action.peer);
        break;
      case "heal":
        this.announce("All links work again.");
        this.sim.heal();
        break;
      case "add":
        this.#addNode();
        break;
      default:
        this.#changeNode(action.kind, this.sim.node(action.node));
    }
  }

  #changeNode(kind: Exclude<ClusterAction["kind"], "add" | "heal">, node: SimulatedNode): void {
    const { sim } = this;
    const { id } = node;
    if (kind === "kill") {
      this.announce(`Node ${id} loses power and keeps only what is on its disk.`);
      sim.losePower(id);
    } else if (kind === "restart") this.#restart(node);
    else if (kind === "pause") {
      this.announce(`Node ${id} is paused: it keeps its memory but does nothing.`);
      sim.pause(id);
    } else if (kind === "resume") {
      this.announce(`Node ${id} resumes, unaware that time has passed.`);
      sim.resume(id);
    } else if (kind === "slow-disk") {
      this.announce(`The disk of node ${id} now takes ${SLOW_SYNC_MS} ms to sync.`);
      this.slowDisks.add(id);
    } else if (kind === "fast-disk") {
      this.announce(`The disk of node ${id} is fast again.`);
      this.slowDisks.delete(id);
    } else if (kind === "snapshot") {
      this.announce(`You request a snapshot on node ${id}.`);
      sim.takeSnapshot(id);
    } else if (kind === "isolate") {
      this.announce(`Node ${id} is cut off from all other nodes.`);
      for (const peer of sim.others(id)) this.#cut(id, peer.id);
    }
  }

  #restart(node: SimulatedNode): void {
    if (node.running !== null) return;
    this.announce(`Node ${node.id} restarts from its disk as a follower.`, RULES.restart);
    this.sim.boot(node);
    // Closes the half-open links to the old process, which would swallow the next message.
    const { cluster } = this.sim;
    cluster.act(() => {
      for (const peer of this.sim.others(node)) cluster.network.reset(peer.id, node.id);
    });
  }

  #changeLink(kind: "cut" | "connect", a: number, b: number): void {
    this.contextOf(b);
    if (a === b) throw new PlanError("A link needs two different nodes.");
    const change = kind === "cut" ? "is cut" : "works again";
    this.announce(`The link between nodes ${a} and ${b} ${change}.`);
    if (kind === "cut") this.#cut(a, b);
    else this.sim.cluster.network.healBetween(this.sim.node(a).id, this.sim.node(b).id);
  }

  #cut(a: number, b: number): void {
    this.sim.cut(a, b);
    this.sim.cut(b, a);
  }

  /** Starts a node and requests its membership, or repeats a request that has failed. */
  #addNode(): void {
    const { leader, sim } = this;
    if (leader === null) throw new PlanError("Only a leader can add a node, and there is none.");
    const { learners = [], voters = [] } =
      this.contextOf(leader).configurations.at(-1)?.configuration ?? {};
    const members = [...voters, ...learners];
    const outsider = sim.nodes.find((node) => !members.some(({ id }) => id === node.id));
    if (outsider === undefined && sim.nodes.length >= NODES_MAX) {
      throw new PlanError(`The playground has at most ${NODES_MAX} nodes.`);
    }
    const node = outsider ?? sim.join();
    this.#connectDisk(node);
    this.announce(`Node ${node.id} starts with an empty disk, and you ask the leader to add it.`);
    sim.addMember(node);
  }

  #connectDisk({ disk, id }: SimulatedNode): void {
    disk.syncDelayMs = () => (this.slowDisks.has(id) ? SLOW_SYNC_MS : SYNC_MS);
  }

  #checkSafety(cluster: SimulatedCluster): void {
    const world = { cluster, globalState: this.globalState };
    // This check also records the commits. The run continues, to show what an unsafe one leads to.
    cluster.observe(
      commitRule.watch(world, (detail) =>
        this.steps.add(explained(`Unsafe: ${detail}.`, RULES.commit, "unsafe")),
      ),
    );
    for (const { check, rule, title } of PROPERTIES) {
      const violate = (detail: string) => {
        if (this.violations.has(title)) return;
        this.violations.set(title, { rule, detail });
        this.steps.add(explained(`Safety is violated: ${detail}.`, rule, "unsafe"));
      };
      cluster.observe(check.watch(world, violate));
    }
  }

  #onEnded({ id }: SimulatedNode, end: ProcessEnd): void {
    if (end.kind !== "stopped") return;
    const reason = messageOf(end.reason);
    this.steps.add(explained(`Node ${id} stops itself: ${reason}.`, null, "unsafe"));
  }
}
