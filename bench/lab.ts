/** The environment of a scenario. It manages measurements, peers and data folders. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BenchFlags } from "./flags";
import type { Load } from "./load/load";
import type { Measurement, PeerName } from "./measurement";
import { startableBalsa } from "./peers/balsa";
import { startableEtcd } from "./peers/etcd";
import { startableFloor } from "./peers/floor";
import type { HttpCluster } from "./peers/http-cluster";
import type { DrivenReport, Peer, PeerOptions } from "./peers/peer";
import { Redis } from "./peers/redis";
import { undisturbed } from "./standstill";

/** The length and number of rounds of a run. */
export interface RunSettings {
  readonly rounds: number;
  readonly isQuick: boolean;
  /** How long one measurement takes. */
  readonly seconds: number;
  /**
   * Duration of the warm-up load, equal for all peers. The JIT compiler needs about a minute for
   * most of a server, and a warm-up does not disadvantage the other peers.
   */
  readonly warmUpSeconds: number;
}

const SECONDS_DEFAULT = 5;
const QUICK_SECONDS_DEFAULT = 2;
/** Warm-up duration as a multiple of the measurement duration. */
const WARM_UP = 12;
const QUICK_WARM_UP = 2;

export function resolveRunSettings({
  isQuick,
  rounds,
  seconds,
}: Pick<BenchFlags, "isQuick" | "rounds" | "seconds">): RunSettings {
  const length = seconds ?? (isQuick ? QUICK_SECONDS_DEFAULT : SECONDS_DEFAULT);
  const warmUpSeconds = length * (isQuick ? QUICK_WARM_UP : WARM_UP);
  return { rounds, isQuick, seconds: length, warmUpSeconds };
}

export type ClusterName = Exclude<PeerName, "redis">;

/** Above this share of a core, the single-threaded load generator is the bottleneck. */
const CLIENT_SHARE_MAX = 0.9;

const clusters: Readonly<Record<ClusterName, (options: PeerOptions) => HttpCluster>> = {
  balsa: startableBalsa,
  etcd: startableEtcd,
  floor: startableFloor,
};

export class Lab {
  readonly measurements: Measurement[] = [];
  /** Unexpected failures, which make the run fail. */
  readonly failures: string[] = [];
  readonly #print: (line: string) => void;
  /** Holds all data and logs, on one disk. */
  readonly #folder: string;
  #folders = 0;
  readonly #removeFolder = () => rmSync(this.#folder, { recursive: true, force: true });

  constructor(
    readonly settings: RunSettings,
    print: (line: string) => void,
  ) {
    this.#print = print;
    this.#folder = mkdtempSync(join(tmpdir(), "balsa-bench-"));
    process.once("exit", this.#removeFolder);
  }

  log(line: string): void {
    this.#print(line);
  }

  record(measurement: Measurement): void {
    this.measurements.push(measurement);
    const { scenario, variant, peer, round, metrics } = measurement;
    const numbers = Object.entries(metrics).map(
      ([name, value]) => `${name} ${Number(value.toPrecision(4))}`,
    );
    this.#print(`${scenario} ${variant} ${peer} round ${round}: ${numbers.join(", ")}`);
  }

  /** Records a failure. It is printed now and again at the end of the run. */
  reportFailure(line: string): void {
    this.failures.push(line);
    this.#print(`ERROR: ${line}`);
  }

  /** Starts peers on fresh data, runs `work`, and removes them. */
  async withPeers(names: readonly PeerName[], work: (peers: readonly Peer[]) => Promise<void>) {
    const peers = names.map((name) =>
      name === "redis" ? new Redis({ folder: this.#newFolder() }) : this.#cluster(name, {}),
    );
    await this.#whileRunning(peers, () => work(peers));
  }

  /** Like `withPeers`, for Redis alone. */
  async withRedis(work: (redis: Redis) => Promise<void>) {
    const redis = new Redis({ folder: this.#newFolder() });
    await this.#whileRunning([redis], () => work(redis));
  }

  /** Like `withPeers`, for several clusters of one product with different options. */
  async withClusters(
    name: ClusterName,
    options: readonly Omit<PeerOptions, "folder">[],
    work: (clusters: readonly HttpCluster[]) => Promise<void>,
  ) {
    const started = options.map((each) => this.#cluster(name, each));
    await this.#whileRunning(started, () => work(started));
  }

  /** Like `withClusters`, for one cluster. */
  withCluster(
    name: ClusterName,
    options: Omit<PeerOptions, "folder">,
    work: (cluster: HttpCluster) => Promise<void>,
  ) {
    return this.withClusters(name, [options], async ([cluster]) => {
      if (cluster !== undefined) await work(cluster);
    });
  }

  drive(peer: Peer, load: Load, what: string): Promise<DrivenReport> {
    return this.observe(peer, () => peer.drive(load), what);
  }

  /** Runs a load and reports failed requests, elections and a saturated load generator. */
  async observe<Report extends DrivenReport>(
    peer: Peer,
    drive: () => Promise<Report>,
    what: string,
  ): Promise<Report> {
    const { elections, report } = await this.undisturbed(async () => {
      const term = await peer.term();
      const report = await drive();
      return { report, elections: (await peer.term()) - term };
    });
    const { broken, clientCpuSeconds, refused, requests, seconds } = report;
    if (requests === 0) this.reportFailure(`${what} ${peer.name}: no request succeeded`);
    const failed = refused + broken;
    if (failed > 0) this.reportFailure(`${what} ${peer.name}: ${failed} requests failed`);
    if (elections > 0) this.reportFailure(`${what} ${peer.name}: ${elections} elections`);
    const clientShare = clientCpuSeconds / seconds;
    if (clientShare > CLIENT_SHARE_MAX) {
      this.log(`${what} ${peer.name}: the load generator is busy, the peer may be faster`);
    }
    return report;
  }

  /** Runs `work`, repeating it if the machine stalled in the meantime. */
  undisturbed<Result>(work: () => Promise<Result>): Promise<Result> {
    return undisturbed(work, { print: this.#print });
  }

  /** Removes the data and logs. */
  close(): void {
    process.off("exit", this.#removeFolder);
    this.#removeFolder();
  }

  #cluster(name: ClusterName, options: Omit<PeerOptions, "folder">): HttpCluster {
    return clusters[name]({ ...options, folder: this.#newFolder() });
  }

  #newFolder(): string {
    return join(this.#folder, `${++this.#folders}`);
  }

  async #whileRunning(peers: readonly Peer[], work: () => Promise<void>): Promise<void> {
    try {
      await Promise.all(peers.map((peer) => peer.start()));
      await work();
    } finally {
      await Promise.all(peers.map((peer) => peer.stop()));
    }
  }
}
