/** Simulated named nodes under a steady load, with the invariants of founding and joining. */
import { drainMicrotasks } from "bun:jsc";
import { trustedConfiguration } from "../../../src/machines/raft/context";
import { RequestError } from "../../../src/model/errors";
import { textToKey } from "../../../src/model/key";
import { type ClusterId, type Configuration, membersOf, nodeId } from "../../../src/model/types";
import { trusted } from "../../../src/simulation/pending-request";
import { Seeded } from "../../../src/simulation/seeded";
import { StreamNetwork } from "../../../src/simulation/stream-network";
import { InvariantViolation } from "../../../src/simulation/violation";
import { VirtualClock } from "../../../src/simulation/virtual-clock";
import { toCommand } from "../../../src/simulation/write-call";
import type { OpenedStore } from "../../../src/store/directory/open-store";
import { NamedNode, type World } from "./named-node";

const WRITE_EVERY_MS = 250;
const SETTLE_MS_MAX = 60_000;

export class NamedCluster implements World {
  readonly random: Seeded;
  readonly clock: VirtualClock;
  readonly network: StreamNetwork;
  readonly nodes: NamedNode[] = [];
  readonly acknowledged: string[] = [];
  /** The ID of the cluster, from the time that it first has a leader. */
  clusterId: ClusterId | null = null;
  /** Called after every event. */
  onEvent: () => void = () => {};
  /** The disk on which each member ID has run, and the leader of each term. */
  readonly #disks = new Map<string, string>();
  readonly #leaders = new Map<number, number>();
  #violation: InvariantViolation | null = null;
  #writes = 0;

  constructor(readonly seed: string) {
    this.random = new Seeded(seed);
    this.clock = new VirtualClock(this.random.fork("clock"));
    const random = this.random.fork("network");
    const { clock } = this;
    this.network = new StreamNetwork({ clock, random, isRepeatable: () => false, onSend() {} });
    this.#write();
  }

  /** Adds a stopped machine with an empty disk. */
  add(name: string): NamedNode {
    const node = new NamedNode(name, nodeId(this.nodes.length + 1), this);
    this.nodes.push(node);
    return node;
  }

  /** The committed configuration of the leader with the highest term, or null without a leader. */
  get configuration(): Configuration | null {
    const [newest] = this.nodes
      .flatMap(({ running }) => (running?.actor.raft.isServing ? running.actor.raft.context : []))
      .sort((a, b) => b.currentTerm - a.currentTerm);
    return newest === undefined ? null : trustedConfiguration(newest);
  }

  /** Whether the node runs as a voter on its current disk. */
  isVoter({ running }: NamedNode): boolean {
    return this.configuration?.voters.some(({ id }) => id === running?.identity.nodeId) ?? false;
  }

  /** Advances time until `isReached` holds, for at most `ms`. Throws `InvariantViolation`. */
  run(ms: number, isReached: () => boolean = () => false): boolean {
    const untilMs = this.clock.nowMs + ms;
    while (!isReached()) {
      if (!this.clock.step(untilMs)) return false;
      drainMicrotasks();
      for (const node of this.nodes) this.#check(node);
      this.onEvent();
      if (this.#violation !== null) throw this.#violation;
    }
    return true;
  }

  demand(promise: string, isReached: () => boolean, ms = SETTLE_MS_MAX): void {
    if (this.run(ms, isReached)) return;
    const logs = this.nodes.flatMap(({ log }) => log.slice(-6)).join("\n");
    throw new InvariantViolation(promise, `not within ${ms} ms with seed ${this.seed}\n${logs}`);
  }

  /** Waits until exactly `nodes` are members, all vote, and all have every acknowledged write. */
  settle(nodes: readonly NamedNode[]): void {
    const areMembers = () => {
      const { configuration } = this;
      const count = configuration === null ? 0 : membersOf(configuration).length;
      return count === nodes.length && nodes.every((node) => this.isVoter(node));
    };
    this.demand("the listed nodes become the voters", areMembers);
    const before = this.acknowledged.length;
    this.demand("writes are acknowledged", () => this.acknowledged.length > before);
    const keys = this.acknowledged.map(textToKey).reverse();
    const hasAll = ({ running }: NamedNode) => keys.every((key) => running?.projection.get(key));
    this.demand("no acknowledged write is lost", () => nodes.every(hasAll));
  }

  violate(invariant: string, detail: string): void {
    this.#violation ??= new InvariantViolation(invariant, `${detail} with seed ${this.seed}`);
  }

  onStarted(node: NamedNode, { identity }: OpenedStore): void {
    const [member, disk] = [
      `${identity.clusterId}/${identity.nodeId}`,
      `${node.host}/${node.wipes}`,
    ];
    const first = this.#disks.get(member) ?? disk;
    this.#disks.set(member, first);
    if (first !== disk) this.violate("an ID has one disk", `${node.name} is ${member} again`);
  }

  onFailure(node: NamedNode, error: unknown): void {
    node.kill();
    this.violate("no node fails", `${node.name}: ${error instanceof Error ? error.stack : error}`);
  }

  #check({ name, running }: NamedNode): void {
    const context = running?.actor.raft.context;
    if (running === null || !context?.leadership) return;
    const { clusterId } = running.identity;
    this.clusterId ??= clusterId;
    if (clusterId !== this.clusterId) this.violate("one cluster", `${name} leads a second cluster`);
    const leader = this.#leaders.get(context.currentTerm) ?? context.id;
    this.#leaders.set(context.currentTerm, leader);
    if (leader !== context.id) this.violate("one leader in a term", `${name} is a second leader`);
    const [before, after] = context.configurations.slice(-2).map((entry) => entry.configuration);
    const isNew = (id: number) => before && !membersOf(before).some((member) => member.id === id);
    if (after?.voters.some(({ id }) => isNew(id))) {
      this.violate("a new member is a learner first", `${name} has added a voter`);
    }
  }

  #write(): void {
    this.clock.schedule(WRITE_EVERY_MS, () => this.#write());
    const members = this.nodes.filter(({ running }) => running !== null);
    const key = `key-${this.#writes++}`;
    const value = { kind: "text", text: key } as const;
    const call = { key: textToKey(key), value, condition: null, idempotencyKey: null };
    members[this.#writes % members.length]?.act((actor) =>
      actor.parts.proposals.propose(toCommand({ op: "set", ...call }), trusted(2_000), (result) => {
        if (!(result instanceof RequestError)) this.acknowledged.push(key);
      }),
    );
  }
}

/** Creates the machines a to e, and founds a cluster with the first `size` of them. */
export function founded(seed: string, size = 3) {
  const machines = unfounded(seed);
  const founders = machines.cluster.nodes.slice(0, size);
  for (const node of founders) node.start(founders);
  machines.cluster.settle(founders);
  return machines;
}

/** Creates the machines a to e, all stopped. */
export function unfounded(seed: string) {
  const cluster = new NamedCluster(seed);
  const add = (name: string) => cluster.add(name);
  const [a, b, c, d, e] = [add("a"), add("b"), add("c"), add("d"), add("e")];
  return { cluster, a, b, c, d, e, three: [a, b, c], five: [a, b, c, d, e] };
}
