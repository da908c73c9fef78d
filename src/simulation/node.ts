/**
 * One simulated node: the production node actor, store and projection on a simulated disk, clock
 * and network. It can be booted, killed, paused, cut off from power and wiped; the disk outlives
 * it.
 */

import type { Clock } from "../actors/clock";
import type { HistorySettings } from "../actors/history-compactor";
import type { NodeLimits } from "../actors/limits";
import type { Transport } from "../actors/links/transport";
import type { LogFacts, Logger, LogLevel } from "../actors/logger";
import type { MachineWatch } from "../actors/machine-watch";
import { NodeActor } from "../actors/node.actor";
import type { CompactionSettings } from "../actors/snapshots/snapshotter";
import { assert } from "../base/assert";
import type { raftMachine } from "../machines/raft/raft.machine";
import type { RaftTiming } from "../machines/raft/types";
import {
  type Address,
  type ClusterId,
  type Configuration,
  diskId,
  indexPlus,
  type LogEntry,
  type NodeId,
  startId,
} from "../model/types";
import { type OpenedStore, openStore } from "../store/directory/open-store";
import type { IdempotencyLimits } from "../store/kv/idempotency";
import { KvProjection } from "../store/kv/kv-projection";
import type { StoreLimits } from "../store/limits";
import { BufferingLog } from "../store/log/buffering-log";
import type { FileSystem, Identity, LogStore, Recovered } from "../store/ports";
import type { SnapshotStore } from "../store/snapshots/snapshot-files";
import { SimulatedDisk } from "./disk";
import { type DiskFault, type DiskOperation, ProcessDiedError } from "./disk-faults";
import { DurableHardState } from "./durable-hard-state";
import { Life } from "./life";
import { type CommittedChain, LogWitness } from "./log-witness";
import { homeOf, type SimulatedNetwork } from "./network";
import type { LifeEnd, Observer, Observers } from "./observer";
import type { Seeded } from "./seeded";
import { InvariantViolation } from "./violation";
import type { VirtualClock } from "./virtual-clock";
import { watchProjection } from "./watched-projection";
import { watchTransport } from "./watched-transport";

/** How long a node that was removed stays to say so. Units: ms. */
const FAREWELL_MS = 500;

/** What exists only while the process does. */
export interface Running {
  readonly actor: NodeActor;
  /** Its timers wait while the process is paused, and die with it. */
  readonly clock: Clock;
  readonly identity: Identity;
  readonly recovered: Recovered;
  readonly projection: KvProjection;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
}

export class SimulatedNode {
  readonly disk = new SimulatedDisk();
  /** How wrong its wall clock is. Units: ms. */
  wallOffsetMs = 0;
  /** Asked before each disk operation; may name a fault. */
  diskFault: (operation: DiskOperation) => DiskFault | null = () => null;
  /** Asked before each message it sends; true kills it there. */
  diesBeforeSend: () => boolean = () => false;

  readonly #parts: ClusterParts;
  readonly #random: Seeded;
  #life: Life;
  #running: Running | null = null;
  #witness: LogWitness;
  #hardState: DurableHardState;
  #end: LifeEnd | null = null;
  /** Where it says that it is from its next start on; null where the configuration knows. */
  movedTo: Address | null = null;
  /** Part of every disk id. Disk ids seed the election timers, so they must vary with the seed. */
  readonly #diskSeries: string;
  #disks = 0;
  /** Called when the process is gone: whoever waits for an answer hears nothing more. */
  readonly #callers = new Set<() => void>();
  /** Those whose questions still lie in the socket of a paused process. */
  readonly #unheard = new Set<() => void>();

  constructor(
    readonly id: NodeId,
    parts: ClusterParts,
  ) {
    this.#parts = parts;
    this.#random = parts.random.fork(`node-${id}`);
    this.#diskSeries = this.#random.fork("disks").word().toString(16).padStart(8, "0");
    parts.network.place(id, homeOf(id));
    this.#life = new Life(() => {});
    this.#life.end();
    this.#witness = new LogWitness(this.disk, []);
    this.#hardState = new DurableHardState(this.disk);
    this.disk.onOperation = (operation) => this.#beginOperation(operation);
  }

  /** null while no process runs. */
  get running(): Running | null {
    return this.#running;
  }
  /** How many have asked what the process has not heard. */
  get unheardCallers(): number {
    return this.#unheard.size;
  }
  get isPaused(): boolean {
    return this.#life.isPaused && !this.#life.isOver;
  }
  get life(): Life {
    return this.#life;
  }
  /** Of the present life, or of the last one. */
  get witness(): LogWitness {
    return this.#witness;
  }
  /** What its wall clock says. */
  get wallMs(): number {
    return this.#parts.clock.clockOf(this.#life, () => this.wallOffsetMs).wallMs();
  }
  get durableHardState() {
    return this.#hardState.get();
  }
  /** How the last life ended; null while it lasts and before the first. */
  get end(): LifeEnd | null {
    return this.#end;
  }

  /** Starts the process, unless it runs. It may die in the attempt: see `running` and `end`. */
  boot(): void {
    if (!this.#life.isOver) return;
    const life = new Life((error) => this.#finish({ kind: "stopped", reason: error }));
    this.#life = life;
    this.#end = null;
    life.run(() => this.#start(life));
  }

  /** The process dies, the machine lives: what it wrote can be read. */
  kill(): void {
    this.#finish({ kind: "killed" });
  }

  /** The machine dies: what no sync has covered is kept, lost or torn as the seed decides. */
  losePower(): void {
    this.#finish({ kind: "powerLost" });
    this.disk.crash(this.#random.next);
  }

  /** The process dies and its disk is replaced by an empty one. */
  wipe(): void {
    this.#finish({ kind: "wiped" });
    for (const name of this.disk.list()) this.disk.lose(name);
  }

  /** SIGSTOP and SIGCONT: time goes on without the process. */
  pause(): void {
    this.#life.pause();
  }
  resume(): void {
    if (this.isPaused) this.#parts.clock.resume(this.#life);
  }

  /** Asks something of the node; `settle` hears the answer, or that nobody is left to give one. */
  ask<Answer>(
    settle: (end: Answer | "refused" | "lost") => void,
    question: (actor: NodeActor, answer: (end: Answer) => void) => void,
  ): void {
    const { clock } = this.#parts;
    const { actor } = this.#running ?? {};
    if (!actor) {
      settle("refused");
      return;
    }
    const lost = () => settle("lost");
    this.#callers.add(lost);
    if (this.isPaused) this.#unheard.add(lost);
    const arrive = () => {
      this.#unheard.delete(lost);
      question(actor, (end) => {
        if (this.#callers.delete(lost)) settle(end);
      });
    };
    if (this.isPaused) clock.schedule(0, arrive, this.#life);
    else this.#life.run(arrive);
  }

  #start(life: Life): void {
    const { appliedChain, clock, network, observers, options } = this.#parts;
    const ownClock = clock.clockOf(life, () => this.wallOffsetMs);
    const found = this.#open(life);
    const opened = options.wrapOpened?.(found, this) ?? found;
    const { identity, projection, recovered, store } = opened;
    const witness = new LogWitness(this.disk, entriesOf(opened), recovered.base, appliedChain);
    this.#witness = witness;
    const buffering = new BufferingLog(witness.watchDisk(store), options.storeLimits);
    const log = witness.watchNode(buffering, (entries, replaced) =>
      observers.tell("onAppended", this, entries, replaced),
    );
    const snapshots = witness.watchSnapshots(opened.snapshots);
    const port = network.transportOf(this.id, life);
    const transport = watchTransport(port, this, observers);
    const actor = new NodeActor({
      identity,
      startId: startId(identity.incarnation * 2 ** 32),
      recovered,
      log: options.wrapLog?.(log, this) ?? log,
      projection,
      snapshots: options.wrapSnapshots?.(snapshots, this) ?? snapshots,
      compaction: options.compaction,
      transport: options.wrapTransport?.(transport, this) ?? transport,
      clock: ownClock,
      logger: this.#logger(life),
      timing: options.timing,
      limits: { ...options.limits, ...options.limitsOf?.(this) },
      history: options.history,
      apiAddress: `node-${this.id}:8080`,
      ...(options.machine && { machine: options.machine }),
      ...(options.watch && { watch: options.watch(this, { ...opened, clock: ownClock }) }),
      peerAddress: this.movedTo,
      onFailure: (reason) => this.#finish({ kind: "stopped", reason }),
      onRemoved: () => clock.schedule(FAREWELL_MS, () => this.#finish({ kind: "removed" }), life),
    });
    options.changeActor?.(actor, projection);
    this.#running = { actor, clock: ownClock, identity, recovered, projection, log, snapshots };
    observers.tell("onBooted", this);
    // Synchronous up to the transport's start, whose promise tells nothing here.
    void actor.start();
  }

  #open(life: Life): OpenedStore {
    const { clock, observers, options } = this.#parts;
    const ownClock = clock.clockOf(life, () => 0);
    const files = this.disk.mount(ownClock);
    const { makeProjection = (limits) => new KvProjection(limits) } = options;
    return openStore(options.wrapFiles?.(files, this) ?? files, {
      nodeId: this.id,
      clusterId: options.clusterId,
      founders: options.founders,
      peerPort: { listen: homeOf(this.id), configured: homeOf(this.id) },
      drawDiskId: () => diskId(`disk-${this.#diskSeries}-${this.id}-${++this.#disks}`),
      onDurable: (lastIndex, generation) =>
        this.#running?.actor.onLogDurable(lastIndex, generation),
      onReserveSpent: () => this.#running?.actor.onReserveSpent(),
      onFatal: (reason) => {
        // A process that was killed while it closed its files ends only once.
        if (!life.isOver) this.#finish({ kind: "stopped", reason });
      },
      limits: options.storeLimits,
      makeProjection: () =>
        watchProjection(makeProjection(options.idempotencyLimits), (entry, result) =>
          observers.tell("onApplied", this, entry, result),
        ),
    });
  }

  #logger(life: Life): Logger {
    const { options } = this.#parts;
    return (level, message, facts) => {
      if (!life.isOver) options.onLogLine?.(this, level, message, facts ?? {});
    };
  }

  #beginOperation(operation: DiskOperation): DiskFault | null {
    this.#parts.observers.tell("onDiskOperation", this, operation);
    const fault = this.diskFault(operation);
    if (fault?.kind === "crash") this.losePower();
    return fault;
  }

  /** For the cluster: a message is about to leave. */
  beginSend(): void {
    if (!this.diesBeforeSend()) return;
    this.losePower();
    throw new ProcessDiedError("killed before it could send");
  }

  #finish(end: LifeEnd): void {
    if (this.#life.isOver) return;
    const { clock, network } = this.#parts;
    this.#life.end();
    this.#witness.freeze();
    this.#end = end;
    this.disk.kill();
    this.#tellEnd(end);
    this.#running = null;
    network.onProcessGone(this.id, end.kind === "powerLost" ? "powerLost" : "killed");
    for (const lost of this.#callers) clock.schedule(0, lost);
    this.#callers.clear();
    this.#unheard.clear();
  }

  /** A violation is remembered by the cluster: thrown from here it would end in XState's hands. */
  #tellEnd(end: LifeEnd): void {
    try {
      this.#parts.observers.tell("onEnded", this, end);
    } catch (error) {
      if (!(error instanceof InvariantViolation)) throw error;
    }
  }
}

function entriesOf({ store }: OpenedStore): readonly LogEntry[] {
  const { baseIndex, lastIndex } = store;
  if (lastIndex === baseIndex) return [];
  const entries = store.read(indexPlus(baseIndex, 1), lastIndex, Number.POSITIVE_INFINITY);
  assert(entries.length === lastIndex - baseIndex, "a log reads back whole");
  return entries;
}

/** How every node of a cluster is made. */
export interface NodeRecipe {
  readonly clusterId: ClusterId;
  readonly founders: Configuration;
  readonly timing: RaftTiming;
  readonly limits: NodeLimits;
  /** What is otherwise on some nodes. */
  readonly limitsOf?: (node: SimulatedNode) => Partial<NodeLimits>;
  readonly storeLimits: Partial<StoreLimits>;
  readonly compaction: CompactionSettings;
  /** How long answers are kept for retries: less than in production, or nobody lives to see it. */
  readonly idempotencyLimits: IdempotencyLimits;
  /** How much of the past a leader keeps. */
  readonly history: HistorySettings;
  /** Another state machine, for mutants. */
  readonly makeProjection?: (limits: IdempotencyLimits) => KvProjection;
  /** Other rules, by name, for mutants. */
  readonly machine?: typeof raftMachine;
  /** Another log in front of the real one, for mutants. */
  readonly wrapLog?: (log: LogStore, node: SimulatedNode) => LogStore;
  /** Other snapshots in front of the real ones, for mutants. */
  readonly wrapSnapshots?: (snapshots: SnapshotStore, node: SimulatedNode) => SnapshotStore;
  /** Another way to the network, for mutants. */
  readonly wrapTransport?: (transport: Transport, node: SimulatedNode) => Transport;
  /** Another way to the disk, for mutants. */
  readonly wrapFiles?: (files: FileSystem, node: SimulatedNode) => FileSystem;
  /** Something else for what a start has found on the disk, for mutants. */
  readonly wrapOpened?: (opened: OpenedStore, node: SimulatedNode) => OpenedStore;
  /** Changes a node that is about to start, for mutants. */
  readonly changeActor?: (actor: NodeActor, projection: KvProjection) => void;
  /** Who watches a node's machines, in each of its lives anew. */
  readonly watch?: (
    node: SimulatedNode,
    found: Pick<OpenedStore, "identity" | "recovered"> & { readonly clock: Clock },
  ) => MachineWatch;
  /** What nodes tell people. */
  readonly onLogLine?: (
    node: SimulatedNode,
    level: LogLevel,
    message: string,
    facts: LogFacts,
  ) => void;
}

/** What the nodes of one simulated cluster share. */
export interface ClusterParts {
  readonly clock: VirtualClock;
  readonly network: SimulatedNetwork;
  readonly random: Seeded;
  readonly observers: Observers<SimulatedNode>;
  readonly options: NodeRecipe;
  /** Of what any node has applied: see `LogWitness`. */
  readonly appliedChain: CommittedChain;
}

/** Hooks that watch the nodes of a simulated cluster. */
export type ClusterObserver = Observer<SimulatedNode>;
