/** A cluster of server processes with an HTTP API and a leader. Used for Balsa and etcd. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../test/cluster/harness/deadline";
import { type Load, setsOfNewKeys } from "../load/load";
import { type Dialect, driveWrk, type KeySequence, type WrkReport } from "../load/wrk";
import type { PeerName } from "../measurement";
import { Daemon } from "./daemon";
import { createKeySequence, preloadSequence, presentKey } from "./key-sequences";
import type { DrivenReport, Peer, PeerOptions } from "./peer";
import { readTotalUsage, type Usage, withCpuTime } from "./usage";

/** Longer than any product needs to start on a busy machine. */
const READY_MS = 60_000;
const PROBE_TIMEOUT_MS = 1_000;
const LOG_CHARACTERS_SHOWN = 1_000;
/** Duration and concurrency of one slice of a fill. */
const FILL_SECONDS = 2;
const FILL_CONNECTIONS = 256;
/** Number of slices that may fail and be retried before a fill gives up. */
const FILL_FAILURES_MAX = 5;
/** Number of keys that are verified after a fill. */
const FILL_SAMPLES = 20;

/** A node's view of the cluster's leadership. */
export interface LeadershipView {
  readonly term: number;
  /** Whether the queried node is the leader. */
  readonly leads: boolean;
  /** An identifier of the leader that is equal on all nodes, or null if there is none. */
  readonly leader: string | number | null;
}

/** How to start and reach one node. */
export interface NodeConfig {
  readonly id: number;
  readonly url: string;
  readonly command: readonly string[];
}

/** The product-specific parts of a cluster. */
export interface HttpProduct {
  readonly name: Exclude<PeerName, "redis">;
  /** The request format. */
  readonly dialect: Dialect;
  /** The commands of three nodes with their data under the folder. */
  readonly nodeConfigs: (options: PeerOptions) => readonly NodeConfig[];
  readonly leadership: (url: string) => Promise<LeadershipView>;
  readonly write: (url: string, key: string, value: string, timeoutMs: number) => Promise<void>;
  /** Whether the key is present. */
  readonly has: (url: string, key: string) => Promise<boolean>;
  /**
   * Creates the load generator's auth token after the cluster has started. Absent if none is
   * needed.
   */
  readonly makeToken?: (url: string) => string;
}

/** The credentials and TLS options of a request. */
export type AuthOptions = Pick<BunFetchRequestInit, "headers" | "tls">;

interface JsonRequestOptions extends AuthOptions {
  readonly body?: object;
  readonly timeoutMs?: number;
}

/** Sends a JSON request and parses the response. Throws on a timeout or a status other than 200. */
export async function fetchJson(
  url: string,
  { body, timeoutMs = PROBE_TIMEOUT_MS, ...authOptions }: JsonRequestOptions = {},
): Promise<unknown> {
  const response = await fetch(url, {
    ...authOptions,
    signal: AbortSignal.timeout(timeoutMs),
    ...(body && { method: "POST", body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (response.status !== 200) throw new Error(`${url}: ${response.status} ${text}`);
  return JSON.parse(text);
}

/** One node: a process and an address. */
export class HttpNode {
  readonly id: number;
  readonly url: string;
  readonly #daemon: Daemon;
  readonly #product: HttpProduct;

  constructor(product: HttpProduct, { id, url, command }: NodeConfig, folder: string) {
    this.id = id;
    this.url = url;
    this.#product = product;
    this.#daemon = new Daemon({
      name: `${product.name} ${id}`,
      command,
      logFile: join(folder, `${id}.log`),
    });
  }

  get isRunning() {
    return this.#daemon.isRunning;
  }
  get pid() {
    return this.#daemon.pid;
  }
  /** Starts the process without waiting until it is ready. */
  start() {
    this.#daemon.start();
  }
  kill() {
    return this.#daemon.kill();
  }
  signal(name: NodeJS.Signals) {
    this.#daemon.signal(name);
  }
  stop() {
    return this.#daemon.stop();
  }
  log() {
    return this.#daemon.log();
  }
  leadership() {
    return this.#product.leadership(this.url);
  }
  /** Sets a key through this node, without retries. Throws after `timeoutMs`. */
  write(key: string, value: string, timeoutMs: number) {
    return this.#product.write(this.url, key, value, timeoutMs);
  }
}

export class HttpCluster implements Peer {
  readonly nodes: readonly HttpNode[];
  readonly #product: HttpProduct;
  #token: string | undefined;

  constructor(product: HttpProduct, options: PeerOptions) {
    this.#product = product;
    mkdirSync(options.folder, { recursive: true });
    this.nodes = product
      .nodeConfigs(options)
      .map((config) => new HttpNode(product, config, options.folder));
  }

  get name() {
    return this.#product.name;
  }

  async start(): Promise<void> {
    for (const node of this.nodes) node.start();
    try {
      const leader = await this.leader();
      await eventually(`a write on ${this.name}`, READY_MS, async () => {
        await leader.write("ready", "yes", PROBE_TIMEOUT_MS);
        return true;
      });
      this.#token = this.#product.makeToken?.(leader.url);
    } catch (cause) {
      const logs = this.nodes.map((node) => node.log().slice(-LOG_CHARACTERS_SHOWN)).join("\n");
      throw new Error(`${this.name} did not start: ${cause}\n${logs}`, { cause });
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
  }

  /** Waits until all running nodes agree on a leader, and returns it. */
  async leader(): Promise<HttpNode> {
    return (await this.#agreedLeadership()).leader;
  }

  async term(): Promise<number> {
    return (await this.#agreedLeadership()).term;
  }

  /** Returns the first running follower. Throws if there is none. */
  pickFollower(leader: HttpNode): HttpNode {
    const follower = this.nodes.find((node) => node !== leader && node.isRunning);
    if (follower === undefined) throw new Error(`${this.name} has no follower`);
    return follower;
  }

  async drive(load: Load): Promise<DrivenReport> {
    return this.#drive(load, createKeySequence(load));
  }

  /** Fills in fixed-time slices, because wrk cannot send a fixed number of requests. */
  async fill(count: number, valueBytes: number): Promise<void> {
    const load: Load = {
      ...setsOfNewKeys,
      connections: Math.min(FILL_CONNECTIONS, count),
      seconds: FILL_SECONDS,
      valueBytes,
      keys: { kind: "present", count },
    };
    let failures = 0;
    for (let next = 0; next < count + load.connections; ) {
      // Requests in flight at the end of a slice may be lost, so set those keys again.
      const from = Math.max(0, next - load.connections);
      const { broken, nextKey, refused } = await this.#drive(load, preloadSequence(from));
      if (refused + broken === 0) next = nextKey;
      else if (++failures > FILL_FAILURES_MAX) throw new Error(`${this.name} cannot be filled`);
    }
    const { url } = await this.leader();
    for (let at = 0; at <= FILL_SAMPLES; at++) {
      const key = presentKey(Math.floor((at * (count - 1)) / FILL_SAMPLES));
      const isReady = await eventually(`a response from ${this.name}`, READY_MS, () =>
        this.#product.has(url, key),
      );
      if (!isReady) throw new Error(`${this.name} lacks ${key}`);
    }
  }

  usage(): Usage {
    return readTotalUsage(this.nodes.map(({ pid }) => pid));
  }

  #agreedLeadership(): Promise<{ readonly leader: HttpNode; readonly term: number }> {
    return eventually(`a leader of ${this.name}`, READY_MS, async () => {
      const running = this.nodes.filter(({ isRunning }) => isRunning);
      const views = await Promise.all(running.map((node) => node.leadership()));
      const known = new Set(views.map(({ leader }) => leader));
      const leading = running.flatMap((leader, at) => {
        const { leads = false, term = 0 } = views[at] ?? {};
        return leads ? { leader, term } : [];
      });
      return known.size === 1 && leading.length === 1 ? (leading[0] ?? null) : null;
    });
  }

  async #drive(load: Load, sequence: KeySequence): Promise<DrivenReport & WrkReport> {
    const leader = await this.leader();
    const { url } = load.target === "leader" ? leader : this.pickFollower(leader);
    const run = { url, dialect: this.#product.dialect, load, sequence, token: this.#token };
    return withCpuTime(
      () => this.usage(),
      () => driveWrk(run),
    );
  }
}
