/** Helpers for scripts on a simulated cluster of named nodes, under a steady load. */
import type { ListedPeer } from "../../../src/model/enrollment";
import { textToKey } from "../../../src/model/key";
import type { Configuration } from "../../../src/model/types";
import { Simulation } from "../../../src/simulation/cluster/simulation";
import type { SimulatedDisk } from "../../../src/simulation/disk/disk";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { ENROLLMENT } from "../../checker/check-names";
import { areVoters } from "../../checker/liveness/named-nodes";
import { calmSetup } from "../../checker/mutants/script";
import { Run } from "../../checker/run";
import { inspect } from "../../support/inspect";

/** The defaults of `balsa serve`, so that simulated times can be compared with real ones. */
const TIMING = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
const SHUTDOWN_NOTICE_MS = 500;
const WRITE_EVERY_MS = 250;
const SETTLE_MS_MAX = 60_000;

/** All invariants of the checker apply. */
export class NamedStage extends Simulation {
  readonly #run: Run;
  readonly #logs: readonly (readonly [SimulatedNode, string])[];
  readonly #acknowledged: string[] = [];
  #writes = 0;

  constructor(seed: string) {
    const { snapshots, ...calm } = calmSetup;
    const setup = { ...calm, nodes: 5, naming: { hosts: 5 }, streams: true, timing: TIMING };
    const logs: [SimulatedNode, string][] = [];
    const run = new Run(
      { seed, setup, durationMs: 0, actions: [], core: [] },
      { onLogLine: (node, _, message) => logs.push([node, message]) },
    );
    super(run.cluster);
    this.#run = run;
    this.#logs = logs;
    this.#write();
  }

  /** The last committed configuration, or null before the first commit. */
  get configuration(): Configuration | null {
    return this.#run.globalState.configuration;
  }

  /** Gives a stopped machine a name. By default, it is a new machine. */
  named(name: string, node: SimulatedNode = this.cluster.addNode()): SimulatedNode {
    node.name = name;
    return node;
  }

  /** Starts those of `nodes` that are down. */
  start(nodes: readonly SimulatedNode[], listed: readonly ListedPeer[] = nodes): void {
    for (const node of nodes) {
      node.peers = listed;
      this.boot(node);
    }
  }

  /** Stops a node as SIGTERM does. */
  terminate(node: SimulatedNode): void {
    const { process, running } = node;
    if (running === null) {
      this.kill(node);
      return;
    }
    const later = (ms: number, work: () => void) => this.cluster.clock.schedule(ms, work, process);
    const depart = () => inspect(running).departures.announce(() => later(0, () => node.kill()));
    process.run(() => void running.actor.handOver().then(() => later(SHUTDOWN_NOTICE_MS, depart)));
  }

  /** Exempts the node's current disk from durability checks, however many others are damaged. */
  expectDamage(node: SimulatedNode): void {
    this.#run.recordLoss(node, "anything");
    this.#run.exemptions.allowStop(node, "readOnlyDisk", () => node.disk.readOnly);
  }

  /** Lets the node refuse to start for as long as it keeps its current `--cluster-id`. */
  expectWrongPin(node: SimulatedNode): void {
    const { foundingRules } = node;
    this.#run.exemptions.allowStop(node, "wrongPin", () => node.foundingRules === foundingRules);
  }

  rollBack(node: SimulatedNode, earlier: SimulatedDisk): void {
    this.expectDamage(node);
    this.#run.rollBack(node, earlier);
  }

  hasLogged(node: SimulatedNode, text: string): boolean {
    return this.#logs.some(([author, line]) => author === node && line.includes(text));
  }

  /** Whether the node runs as a voter on its current disk. */
  isVoter({ id, running }: SimulatedNode): boolean {
    return running !== null && (this.configuration?.voters.some((one) => one.id === id) ?? false);
  }

  demand(promise: string, isReached: () => boolean, ms: number = SETTLE_MS_MAX): void {
    if (this.cluster.runUntil(isReached, ms)) return;
    const logs = this.#logs.slice(-20).map(([{ name }, line]) => `${name}: ${line}`);
    this.cluster.violate(promise, `not within ${ms} ms\n${logs.join("\n")}`);
  }

  /** Waits until exactly `nodes` are members, all vote, and all have every acknowledged write. */
  settle(nodes: readonly SimulatedNode[]): void {
    this.demand(ENROLLMENT, () => areVoters(this.#run, nodes));
    const before = this.#acknowledged.length;
    this.demand("writes are acknowledged", () => this.#acknowledged.length > before);
    const keys = this.#acknowledged.map(textToKey).reverse();
    const hasAll = ({ running }: SimulatedNode) =>
      keys.every((key) => running?.projection.get(key));
    this.demand("no acknowledged write is lost", () => nodes.every(hasAll));
  }

  #write(): void {
    this.cluster.clock.schedule(WRITE_EVERY_MS, () => this.#write());
    const members = this.nodes.filter(({ running }) => running !== null);
    const key = `key-${this.#writes++}`;
    const on = members[this.#writes % members.length];
    if (on === undefined) return;
    const acknowledge = () => this.#acknowledged.push(key);
    // Faults make some writes fail.
    this.set(key, key, { on }).promise.then(acknowledge, () => {});
  }
}

/** Creates the machines a to e, and founds a cluster with the first `size` of them. */
export function founded(seed: string, size = 3) {
  const machines = unfounded(seed);
  const founders = machines.five.slice(0, size);
  machines.stage.start(founders);
  machines.stage.settle(founders);
  return machines;
}

/** Creates the machines a to e, all stopped. */
export function unfounded(seed: string) {
  const stage = new NamedStage(seed);
  const name = (text: string, host: number) => stage.named(text, stage.node(host));
  const [a, b, c, d, e] = [name("a", 1), name("b", 2), name("c", 3), name("d", 4), name("e", 5)];
  return { stage, a, b, c, d, e, three: [a, b, c], five: [a, b, c, d, e] };
}
