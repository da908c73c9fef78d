/** Real nodes on random ports with temporary data, always cleaned up. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import {
  ApiClient,
  type KeyBody,
  type NodeBody,
  type Reply,
  type StatusBody,
  type WriteBody,
} from "./api-client";
import { eventually } from "./deadline";
import { type NodeOptions, NodeProcess } from "./node-process";
import { freePort } from "./ports";
import { isFullSize } from "./size";

export interface ClusterOptions {
  readonly size?: number;
  /** Extra flags for every node. `folder` is the cluster's temporary folder. */
  readonly flags?: readonly string[] | ((folder: string) => readonly string[]);
  /** Extra flags for one node. The other nodes dial `peerPort`. */
  readonly flagsOf?: (id: number, peerPort: number) => readonly string[];
  /** Timeout of the first start. Raise it for large data sets. */
  readonly readyMs?: number;
  /** A command that each node is run under. */
  readonly wrapper?: (id: number, folder: string) => readonly string[];
  /** The node's data directory. Defaults to a subfolder of the cluster's folder. */
  readonly dataDirectory?: (id: number, folder: string) => string;
  /** The folder of another version of Balsa that all nodes run. */
  readonly version?: string | undefined;
  /** The executable of each founding node; see `NodeOptions`. */
  readonly executable?: (id: number) => string | undefined;
}

const PROBE_TIMEOUT_MS = 1_000;

/**
 * Flags for a test that expects no election, which a busy machine must not cause either. A run at
 * full size needs an idle machine, and keeps the default.
 */
export const STEADY_LEADER: readonly string[] = isFullSize ? [] : ["--election-timeout", "2s"];

export class Cluster {
  /** The members that clients connect to. */
  nodes: readonly NodeProcess[];
  /** Holds logs and data; removed at the end. */
  readonly folder = mkdtempSync(join(tmpdir(), "balsa-cluster-"));
  /** All nodes, including former members. */
  private readonly everyone: NodeProcess[];
  private turns = 0;

  constructor(options: ClusterOptions = {}) {
    const ids = Array.from({ length: options.size ?? 3 }, (_, at) => at + 1);
    const ports = ids.map(() => freePort());
    const { flags = [] } = options;
    const moreFlags = typeof flags === "function" ? flags(this.folder) : flags;
    const founders = ids.map((id, at) => `${id}=127.0.0.1:${ports[at]}`).join(",");
    this.nodes = ids.map((id, at) => {
      const dataDirectory = options.dataDirectory?.(id, this.folder) ?? join(this.folder, `${id}`);
      return new NodeProcess({
        id,
        founders,
        dataDirectory,
        apiPort: freePort(),
        peerPort: ports[at] ?? 0,
        logFile: join(this.folder, `${id}.log`),
        flags: [...moreFlags, ...(options.flagsOf?.(id, ports[at] ?? 0) ?? [])],
        wrapper: options.wrapper?.(id, this.folder) ?? [],
        version: options.version,
        executable: options.executable?.(id),
      });
    });
    this.everyone = [...this.nodes];
  }

  /** Creates a node with an empty directory, ready to join. Clients do not use it yet. */
  newcomer(id: number, flags: readonly string[] = [], version?: string): NodeProcess {
    const members = this.running.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
    const node = new NodeProcess({
      id,
      founders: null,
      dataDirectory: join(this.folder, `${id}`),
      apiPort: freePort(),
      peerPort: freePort(),
      logFile: join(this.folder, `${id}.log`),
      flags: ["--join", members.join(","), ...flags],
      wrapper: [],
      version,
    });
    this.everyone.push(node);
    return node;
  }

  /** Replaces a stopped node with one that has other options. */
  restarted(node: NodeProcess, options: Partial<NodeOptions>): NodeProcess {
    if (node.isRunning) throw new Error(`node ${node.id} is still running`);
    const again = new NodeProcess({ ...node.options, ...options });
    this.everyone.push(again);
    this.nodes = this.nodes.map((other) => (other === node ? again : other));
    again.start();
    return again;
  }

  /** Adds `node` to the clients' endpoints. */
  admit(node: NodeProcess): void {
    this.nodes = [...this.nodes, node];
  }

  /** Removes `node` from the clients' endpoints. */
  dismiss(node: NodeProcess): void {
    this.nodes = this.others(node);
  }

  get running() {
    return this.nodes.filter((node) => node.isRunning);
  }

  node(id: number): NodeProcess {
    const node = this.nodes.find((candidate) => candidate.id === id);
    if (!node) throw new Error(`there is no node ${id}`);
    return node;
  }

  others(than: NodeProcess): readonly NodeProcess[] {
    return this.nodes.filter((node) => node !== than);
  }

  /** Picks nodes round-robin. Throws if there are none. */
  inTurn(nodes: readonly NodeProcess[] = this.running): NodeProcess {
    const node = nodes[this.turns++ % nodes.length];
    if (!node) throw new Error("no node is running");
    return node;
  }

  start(): void {
    for (const node of this.nodes) if (!node.isRunning) node.start();
  }

  /** Runs `task` with a client of `node`. */
  async withClient<T>(node: NodeProcess, task: (client: ApiClient) => Promise<T>): Promise<T> {
    const client = new ApiClient(node.apiPort);
    try {
      return await task(client);
    } finally {
      client.close();
    }
  }

  /** Sets a key through `node` exactly once, retrying if an election or a delay interrupts it. */
  write(node: NodeProcess, key: string, value: unknown): Promise<WriteBody> {
    const idempotencyKey = crypto.randomUUID();
    return this.untilAnswered(node, `a write of ${key}`, (client) =>
      client.set(key, value, { idempotencyKey }),
    );
  }

  /** Returns the first result of a linearizable read on `node`. Only errors are retried. */
  read(node: NodeProcess, key: string): Promise<Partial<KeyBody>> {
    return this.untilAnswered(node, `a read of ${key}`, (client) => client.get(key));
  }

  private untilAnswered<Body>(
    node: NodeProcess,
    what: string,
    send: (client: ApiClient) => Promise<Reply<Body>>,
  ): Promise<Body> {
    return eventually(`${what} on node ${node.id}`, EVENT_MS_MAX, async () => {
      const reply = await this.withClient(node, send);
      if (!reply.ok) throw new Error(`${reply.code} ${reply.detail}`);
      return reply.body;
    });
  }

  /** Returns a node's `GET /cluster/status`. Throws unless the status is 200. */
  async status(node: NodeProcess, timeoutMs = EVENT_MS_MAX): Promise<StatusBody> {
    const reply = await this.withClient(node, (client) => client.status(timeoutMs));
    if (!reply.ok) throw new Error(`node ${node.id}: ${reply.code} ${reply.detail}`);
    return reply.body;
  }

  /** Returns a node's own entry in the cluster status. */
  async self(node: NodeProcess, timeoutMs = EVENT_MS_MAX): Promise<NodeBody> {
    const { nodes } = await this.status(node, timeoutMs);
    const self = nodes.find(({ id }) => id === node.id);
    if (!self) throw new Error(`node ${node.id} does not list itself`);
    return self;
  }

  /** Waits for the running node that is the leader of the highest known term. */
  leader(timeoutMs = EVENT_MS_MAX): Promise<NodeProcess> {
    return eventually("a leader", timeoutMs, async () => {
      const selves = await Promise.all(
        this.running.map((node) => this.self(node, PROBE_TIMEOUT_MS)),
      );
      const termMax = Math.max(...selves.map(({ term }) => term ?? 0));
      const leader = selves.find(({ role, term }) => role === "Leader" && term === termMax);
      return leader ? this.node(leader.id) : null;
    });
  }

  /** Waits until a write through one of `nodes` succeeds. Returns the elapsed time in ms. */
  async writable(
    nodes: readonly NodeProcess[] = this.running,
    timeoutMs = EVENT_MS_MAX,
  ): Promise<number> {
    const startMs = performance.now();
    await eventually(`a write on node ${nodes.map(({ id }) => id)}`, timeoutMs, async () => {
      const node = this.inTurn(nodes);
      const reply = await this.withClient(node, (client) =>
        client.set("probe", this.turns, { timeoutMs: PROBE_TIMEOUT_MS }),
      );
      if (!reply.ok) throw new Error(`node ${node.id}: ${reply.code} ${reply.detail}`);
      return reply.body;
    });
    return performance.now() - startMs;
  }

  /** Waits until `node` has applied everything that is committed now. */
  async catchesUp(node: NodeProcess, timeoutMs = EVENT_MS_MAX): Promise<void> {
    const { commit_index } = await this.self(await this.leader());
    await eventually(`node ${node.id} to reach entry ${commit_index}`, timeoutMs, async () => {
      const { applied_index } = await this.self(node);
      return (applied_index ?? 0) >= (commit_index ?? 0) ? true : null;
    });
  }

  /** Waits until every running node has applied the same entries. */
  async caughtUp(timeoutMs = EVENT_MS_MAX): Promise<void> {
    await eventually("all nodes to apply the same", timeoutMs, async () => {
      const selves = await Promise.all(
        this.running.map((node) => this.self(node, PROBE_TIMEOUT_MS)),
      );
      const applied = new Set(selves.map(({ applied_index }) => applied_index));
      const known = selves.every(
        ({ commit_index, applied_index }) => applied_index === commit_index,
      );
      return applied.size === 1 && known ? true : null;
    });
  }

  /**
   * Kills the leader, and restarts it once the others accept writes. Returns after it has caught
   * up, with the time for which the cluster was not writable, in ms.
   */
  async failOver(): Promise<number> {
    const leader = await this.leader();
    await leader.kill();
    const outageMs = await this.writable();
    leader.start();
    await this.catchesUp(leader);
    return outageMs;
  }

  showLogs(): void {
    const tails = new Map(this.everyone.map((node) => [node.id, node.logTail()]));
    for (const [id, tail] of tails) console.error(`── log of node ${id}\n${tail}`);
  }

  /** Kills all running nodes and deletes their files. */
  async dispose(): Promise<void> {
    await Promise.all(this.everyone.map((node) => node.kill())).finally(() =>
      rmSync(this.folder, { recursive: true, force: true }),
    );
  }
}

/** Counts how often these nodes timed out or lost the leader. A leadership transfer causes none. */
export const timeoutsOf = (nodes: readonly NodeProcess[]): number =>
  nodes.flatMap((node) => node.log().match(/had no (contact with|connection to) a leader/g) ?? [])
    .length;

/** Runs `scenario` on a writable cluster; on failure the nodes' logs are shown. */
export async function withCluster(
  options: ClusterOptions,
  scenario: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const cluster = new Cluster(options);
  try {
    cluster.start();
    await cluster.writable(cluster.nodes, options.readyMs);
    // A founding member that starts late counts toward a quorum only once the leader has met it.
    await cluster.caughtUp(options.readyMs);
    await scenario(cluster);
  } catch (error) {
    cluster.showLogs();
    throw error;
  } finally {
    await cluster.dispose();
  }
}
