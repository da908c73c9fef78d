/**
 * A simulated machine that runs a node with `--name` and `--peers`: the production enrollment, node
 * and links, on a simulated disk and network. Its member ID changes over time.
 */
import { Enrollment } from "../../../src/actors/enrollment/enrollment.actor";
import { listedAddresses } from "../../../src/actors/enrollment/listed-addresses";
import { ENROLL_TIMEOUT_MS, type SubmitEnrollment } from "../../../src/actors/enrollment/roster";
import { defaultLimits } from "../../../src/actors/limits";
import {
  defaultLinkLimits,
  type LinkEnvironment,
} from "../../../src/actors/links/link-environment";
import { PeerLinks } from "../../../src/actors/links/peer-links";
import { NodeActor } from "../../../src/actors/node.actor";
import type { Logger } from "../../../src/actors/runtime/logger";
import { deriveClusterId } from "../../../src/assembly/cluster-id";
import type { Admission } from "../../../src/machines/enrollment/survey";
import type { ListedPeer, Naming } from "../../../src/model/enrollment";
import { RequestError } from "../../../src/model/errors";
import { diskId, type NodeId, startId } from "../../../src/model/types";
import { simulatedSnapshotSettings, tinyStore } from "../../../src/simulation/cluster";
import { SimulatedDisk } from "../../../src/simulation/disk";
import type { Seeded } from "../../../src/simulation/seeded";
import { SimulatedProcess } from "../../../src/simulation/simulated-process";
import type { StreamNetwork } from "../../../src/simulation/stream-network";
import type { VirtualClock } from "../../../src/simulation/virtual-clock";
import { type OpenedStore, openStore } from "../../../src/store/directory/open-store";
import { BufferingLog } from "../../../src/store/log/buffering-log";
import type { FileSystem } from "../../../src/store/ports";

/** The defaults of `balsa serve`, so that simulated times can be compared with real ones. */
const TIMING = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
const SHUTDOWN_NOTICE_MS = 500;

export interface World {
  readonly clock: VirtualClock;
  readonly network: StreamNetwork;
  readonly random: Seeded;
  onStarted(node: NamedNode, opened: OpenedStore): void;
  onFailure(node: NamedNode, error: unknown): void;
}

interface Running extends Pick<OpenedStore, "identity" | "projection"> {
  readonly actor: NodeActor;
}

/** What one process of a node has. */
interface Process {
  readonly naming: Naming;
  readonly files: FileSystem;
  readonly links: LinkEnvironment;
  readonly enrollment: Enrollment;
}

export class NamedNode {
  readonly disk = new SimulatedDisk();
  readonly log: string[] = [];
  /** Counts the times that the disk was erased. */
  wipes = 0;
  /** The power fails at this disk operation, counted from now. */
  operationsUntilCrash = Number.POSITIVE_INFINITY;
  /** Null while the node is down or not a member. */
  running: Running | null = null;
  #life = new SimulatedProcess(() => {});
  readonly #logger: Logger = (_, message) =>
    this.log.push(`${Math.round(this.world.clock.nowMs)} ${this.name}: ${message}`);

  /** `host` identifies the machine on the simulated network. It is not a member ID. */
  constructor(
    readonly name: string,
    readonly host: NodeId,
    private readonly world: World,
  ) {
    this.#life.end();
    this.moveTo(`${name}${host}:9080`);
    this.disk.onOperation = () => {
      if (--this.operationsUntilCrash !== 0) return null;
      this.losePower();
      return { kind: "crash" };
    };
  }

  get isUp(): boolean {
    return !this.#life.isOver;
  }
  get address(): string {
    return this.world.network.addressOf(this.host);
  }

  moveTo(address: string): void {
    this.world.network.place(this.host, address);
  }

  /** Runs `work` as this node's process. */
  act(work: (actor: NodeActor) => void): void {
    const actor = this.running?.actor;
    if (actor !== undefined && !this.#life.isPaused) this.#life.run(() => work(actor));
  }

  start(listed: readonly ListedPeer[]): void {
    if (this.isUp) return;
    const { network, random } = this.world;
    const life = new SimulatedProcess((error) => this.world.onFailure(this, error));
    this.#life = life;
    const clock = this.world.clock.clockOf(life, () => 0);
    const peers = listed.map(({ address, name }) => ({ address, name }));
    const naming = { name: this.name, address: this.address, peers };
    const files = this.disk.mount(clock);
    const diskSeed = [0, 1, 2].map(() => random.word().toString(16).padStart(8, "0")).join("");
    const links: LinkEnvironment = {
      network: network.streamsOf(this.host, life),
      clock,
      limits: defaultLinkLimits,
      seed: diskSeed,
      scheduleFlush: clock.defer,
      watch: null,
    };
    const enrollment: Enrollment = new Enrollment({
      ...{ naming, files, links, diskSeed, listen: naming.address, logger: this.#logger },
      clusterToken: "",
      sharedSettings: [],
      token: null,
      startNode: (id, admission) =>
        clock.defer(() => this.#startNode({ naming, files, links, enrollment }, id, admission)),
      stopNode: (done) => {
        const stopped = this.running?.actor.stop();
        this.running = null;
        void stopped?.then(() => clock.defer(done));
      },
      onWaiting: () => {},
    });
    life.run(() => enrollment.start());
  }

  /** Stops as after SIGTERM. */
  terminate(): void {
    const life = this.#life;
    const later = (ms: number, work: () => void) => this.world.clock.schedule(ms, work, life);
    if (this.running === null) this.kill();
    this.act((actor) => {
      const depart = () => actor.parts.departures.announce(() => later(0, () => this.kill()));
      void actor.handOver().then(() => later(SHUTDOWN_NOTICE_MS, depart));
    });
  }

  /** Freezes the process for `ms`, as a suspended virtual machine is. */
  pause(ms: number): void {
    const life = this.#life;
    if (!life.isRunning) return;
    life.pause();
    this.world.clock.schedule(ms, () => this.world.clock.resume(life));
  }

  kill(how: "killed" | "powerLost" = "killed"): void {
    if (!this.isUp) return;
    this.#life.end();
    this.disk.kill();
    this.running = null;
    this.world.network.onProcessGone(this.host, how);
  }

  losePower(): void {
    this.kill("powerLost");
    this.disk.crash(this.world.random.next);
  }

  wipe(): void {
    this.kill();
    for (const name of this.disk.list()) this.disk.lose(name);
    this.wipes++;
  }

  #startNode(process: Process, nodeId: NodeId, admission: Admission | null): void {
    const { enrollment, files, links, naming } = process;
    const life = this.#life;
    const onFailure = (error: unknown) => life.isOver || this.world.onFailure(this, error);
    const opened = openStore(files, {
      nodeId,
      clusterId:
        admission && (admission.clusterId ?? deriveClusterId("", admission.founders.voters)),
      founders: admission?.founders ?? null,
      generateDiskId: () => admission?.diskId ?? diskId(""),
      peerPort: { listen: naming.address, configured: naming.address },
      onDurable: (lastIndex, generation) => actor.onLogDurable(lastIndex, generation),
      onFatal: onFailure,
      limits: tinyStore,
    });
    const { identity, projection, recovered, snapshots, store } = opened;
    const submit: SubmitEnrollment = ({ change }, done) =>
      actor.parts.changes.submit({
        ...{ change, origin: "client", timeoutMs: ENROLL_TIMEOUT_MS },
        settle: (result) => done(result instanceof RequestError ? result : null),
      });
    const actor: NodeActor = new NodeActor({
      ...{ identity, naming, projection, recovered, snapshots, onFailure },
      startId: startId(1 + this.world.random.word()),
      log: new BufferingLog(store, tinyStore),
      compaction: simulatedSnapshotSettings,
      transport: new PeerLinks({
        ...{ network: links.network, clock: links.clock, seed: links.seed, listen: naming.address },
        onInquiry: (inquiry, reply) => actor.parts.roster.answer(inquiry, submit, reply),
      }),
      clock: links.clock,
      logger: this.#logger,
      timing: TIMING,
      limits: defaultLimits,
      apiAddress: `${this.name}:8080`,
      peerAddress: naming.address,
      givenAddresses: listedAddresses(naming, identity, recovered),
      onRemoved: () => links.clock.defer(() => enrollment.onNodeRemoved() || this.kill()),
    });
    this.running = { actor, identity, projection };
    this.world.onStarted(this, opened);
    actor.start().catch(onFailure);
    enrollment.onNodeStarted(actor.parts.roster, null);
  }
}
