/** A simulated cluster under a steady writer, whose records can be collected as a report's data. */
import { drainMicrotasks } from "bun:jsc";
import type { Transition } from "../../../src/client/index";
import { membershipState } from "../../../src/observe/describers/raft";
import {
  joinSegments,
  LATEST_FILE,
  readSegment,
  segmentNames,
} from "../../../src/observe/journal-files";
import { NodeMonitor } from "../../../src/observe/node-monitor";
import { transitionJson } from "../../../src/observe/transitions";
import { type Simulation, type SimulationOptions, simulate } from "../../../src/simulation";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { alignJournals } from "../../../src/ui/report/collect/journal-clocks";
import type { ReportData } from "../../../src/ui/report/data";
import { recoverNode } from "../../checker/recovery";
import { inspect } from "../../support/inspect";

export const WRITE_INTERVAL_MS = 40;
const CLEAN_EXIT = "this node shut down cleanly";
/** How long a node that shuts down keeps running after it has begun to transfer leadership. */
const SHUTDOWN_MS = 520;

export interface Collection {
  /** Whether the journals of nodes that are down are read. */
  readonly readsDirectories?: boolean;
  /** Nodes that run but cannot be reached. */
  readonly unreachable?: readonly SimulatedNode[];
}

export class RecordedCluster {
  readonly sim: Simulation;
  /** The times at which the writer saw that a write had succeeded. */
  readonly acknowledgedMs: number[] = [];
  value = "value";
  /** While this is set, `write` only advances time. */
  isIdle = false;
  /** Former members whose machines are gone, so that no report has their journals. */
  readonly discarded = new Set<SimulatedNode>();
  readonly #monitors = new Map<SimulatedNode, NodeMonitor>();
  readonly #epochMs: number;
  #fromMs = 0;
  #pending: ReturnType<Simulation["set"]>[] = [];
  #writes = 0;

  constructor(options: Partial<SimulationOptions> = {}, drawClockOffsetMs = () => 0) {
    this.sim = simulate({
      ...{ seed: 1, nodes: 3, streams: true, ...options },
      watch: (node, { clock, identity, recovered }) => {
        if (!this.#monitors.has(node)) node.wallOffsetMs = drawClockOffsetMs();
        const monitor = new NodeMonitor({
          ...{ identity, recovered, clock, files: node.disk.mount(clock), logger: () => {} },
          diagnostics: () => node.running.actor.diagnostics(),
        });
        this.#monitors.set(node, monitor);
        clock.defer(() => monitor.start());
        return monitor.watch;
      },
    });
    this.sim.cluster.observe({
      onEnded: (node, { kind }) => {
        const monitor = this.#monitors.get(node);
        if (kind === "removed") monitor?.end("stopped", CLEAN_EXIT);
        if (kind === "stopped") monitor?.end("failed", "a fatal error");
      },
    });
    // A named node enrolls with promises.
    if (options.named) this.sim.cluster.runMicrotasks = drainMicrotasks;
    const [first] = this.sim.nodes;
    this.#epochMs = first.wallMs - first.wallOffsetMs - this.sim.nowMs;
    this.sim.until(() => this.sim.cluster.leader() !== null, 30_000);
    this.sim.run(2_500);
    this.#fromMs = this.nowMs;
    this.write(200);
  }

  get nowMs(): number {
    return this.#epochMs + this.sim.nowMs;
  }

  /** Advances time, and writes to every node that considers itself the leader. */
  write(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += WRITE_INTERVAL_MS) {
      for (const on of this.sim.nodes) {
        if (this.isIdle || on.isPaused || !on.running?.actor.raft.context.leadership) continue;
        this.#pending.push(this.sim.set(`key-${this.#writes++}`, this.value, { on }));
      }
      this.sim.run(WRITE_INTERVAL_MS);
      const isAcknowledged = this.#pending.some(({ error, isAnswered }) => isAnswered && !error);
      if (isAcknowledged) this.acknowledgedMs.push(this.nowMs);
      this.#pending = this.#pending.filter(({ isAnswered }) => !isAnswered);
    }
  }

  /** The longest time without an acknowledged write, up to now. */
  get longestGapMs(): number {
    const times = [...this.acknowledgedMs, this.nowMs];
    return Math.max(...times.slice(1).map((atMs, at) => atMs - times[at]));
  }

  /** Stops nodes as SIGTERM does. Returns the IDs of those that exited as the leader. */
  shutDown(...nodes: readonly SimulatedNode[]): readonly number[] {
    for (const node of nodes) this.sim.cluster.act(() => void node.running.actor.handOver());
    this.write(SHUTDOWN_MS);
    const leaders = nodes.filter(({ running }) => running.actor.raft.context.leadership);
    for (const node of nodes) {
      this.#monitors.get(node).end("stopped", CLEAN_EXIT);
      this.sim.kill(node);
    }
    return leaders.map(({ id }) => id);
  }

  /** Keeps writing until `condition` holds. */
  writeUntil(condition: () => boolean): void {
    for (let ms = 0; !condition(); ms += WRITE_INTERVAL_MS) {
      if (ms > 60_000) throw new Error(`not within a minute: ${condition}`);
      this.write(WRITE_INTERVAL_MS);
    }
  }

  /** Adds a new machine, and waits until it is a voter. */
  grow(): SimulatedNode {
    const { sim } = this;
    const node = sim.cluster.addNode();
    this.#listPeers();
    const leader = sim.leader();
    if (!leader.naming) sim.addMember(node).wait();
    // A node that joins learns the cluster ID from a member, because a recovery changes it.
    Object.assign(sim.cluster.recipe, { clusterId: inspect(leader.running).view.clusterId });
    sim.boot(node);
    this.writeUntil(() => {
      const raft = node.running?.actor.raft;
      const isVoter = raft?.configuration.voters.some(({ id }) => id === node.id);
      return isVoter && membershipState(raft.context) === "settled";
    });
    return node;
  }

  /** Removes a member, and discards its machine. */
  discard(node: SimulatedNode): void {
    const { sim } = this;
    const removal = sim.removeMember(node);
    this.writeUntil(() => removal.isAnswered && (sim.cluster.leader() ?? node) !== node);
    if (removal.error) throw new Error(`node ${node.id} was not removed: ${removal.error.code}`);
    this.write(200);
    if (node.running) sim.kill(node);
    this.discarded.add(node);
    this.#listPeers();
  }

  #listPeers(): void {
    const peers = this.sim.nodes.filter((node) => !this.discarded.has(node));
    for (const node of peers) node.peers = peers;
  }

  /** Runs `balsa recover` on a node that is down. */
  recover(node: SimulatedNode): void {
    recoverNode(this.sim, node);
  }

  /**
   * Returns a function that puts back the journals of nodes that are down. Their next start then
   * skips the runs in between, as a release up to 0.4.0 does after a rollback.
   */
  keepJournals(nodes: readonly SimulatedNode[]): () => void {
    const namesOf = ({ disk }: SimulatedNode) => disk.list().filter((one) => /^journal/.test(one));
    const copies = nodes.map((node) =>
      namesOf(node).map((name) => [name, node.disk.file(name).read(0, Infinity).slice()] as const),
    );
    return () =>
      nodes.forEach((node, at) => {
        for (const name of namesOf(node)) node.disk.lose(name);
        const files = node.disk.mount(this.sim.cluster.clock);
        for (const [name, bytes] of copies[at]) {
          const file = files.open(name, { create: true });
          file.write(0, bytes);
          file.dataSync();
        }
        files.syncDirectory();
      });
  }

  collect({ readsDirectories = true, unreachable = [] }: Collection = {}): ReportData {
    const responding = this.sim.nodes.filter(
      (node) => node.running !== null && !node.isPaused && !unreachable.includes(node),
    );
    const journals = this.sim.nodes.flatMap((node) => {
      if (this.discarded.has(node)) return [];
      const responds = responding.includes(node);
      const items = responds
        ? this.#monitors.get(node).transitions({ machine: null, from: null }, 1e9).items
        : readJournal(node, readsDirectories && !unreachable.includes(node));
      const transitions = items.map((each): Transition => JSON.parse(transitionJson(each)));
      const anchor = responds && { wall_ms: node.wallMs, monotonic_ms: node.running.clock.nowMs() };
      // A node that has replaced itself keeps the journal of its former ID.
      const ids = new Set([node.id, ...transitions.map((each) => each.node)].filter(Boolean));
      return [...ids].map((id) => {
        const responded = responds && id === node.id;
        return {
          ...{ id, name: responded ? (node.naming?.name ?? null) : null },
          ...{ address: null, version: null, responded, failure: responded ? null : "timeout" },
          ...{ directories: [], omissions: [] },
          ...{ status: null, why: null, live: null, machines: null, load: null, settings: null },
          clock: anchor ? { offset_ms: node.wallOffsetMs, uncertainty_ms: 1, anchor } : null,
          trueOffsetMs: node.wallOffsetMs,
          isFormer: id !== node.id,
          transitions: transitions.filter((each) => each.node === id),
        };
      });
    });
    const nodes = alignJournals(journals.sort((a, b) => a.id - b.id));
    // If no clock can be measured, a report uses that of a node. The checker needs the true one.
    const [{ trueOffsetMs, transitions: raw }] = journals.toSorted(byLastRecord);
    const aligned = nodes.find(({ id }) => id === raw[0]?.node)?.transitions.at(-1);
    const shiftMs =
      responding.length > 0 || !aligned ? 0 : aligned.wall_ms - raw.at(-1).wall_ms + trueOffsetMs;
    return {
      ...{ version: "test", has_keys: false, cluster_id: null, members: null, failed_sources: [] },
      unverified_sources: [],
      ...{ from_ms: this.#fromMs, to_ms: this.nowMs, created_ms: this.nowMs },
      nodes: nodes.map((node) => ({
        ...node,
        corrections: node.corrections.map((each) => ({
          ...each,
          until_ms: each.until_ms - shiftMs,
        })),
        transitions: node.transitions.map((each) => ({ ...each, wall_ms: each.wall_ms - shiftMs })),
      })),
    };
  }
}

/** Sorts the newest journal first. A clock can have changed since that of a former ID ended. */
function byLastRecord(a, b): number {
  const lastMs = ({ transitions, trueOffsetMs }) =>
    (transitions.at(-1)?.wall_ms ?? 0) - trueOffsetMs;
  const isUsable = ({ isFormer, transitions }) => Number(!isFormer && transitions.length > 0);
  return isUsable(b) - isUsable(a) || lastMs(b) - lastMs(a);
}

function readJournal({ disk }: SimulatedNode, isReadable: boolean) {
  if (!isReadable) return [];
  const read = (name: string) =>
    disk.has(name) ? readSegment(disk.file(name).read(0, Number.POSITIVE_INFINITY), name) : null;
  const { last, recorded } = joinSegments(segmentNames(disk.list()).map(read), read(LATEST_FILE));
  return last === null ? recorded : [...recorded, last];
}
