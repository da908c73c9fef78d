/** A cluster of server processes with a leader. Used for Balsa and etcd. */
import { join } from "node:path";
import { eventually } from "../../test/cluster/harness/deadline";
import { rotated } from "../rounds";
import { Daemon } from "./daemon";
import type { Peer } from "./peer";

/** Longer than any product needs to start on a busy machine. */
const READY_MS = 60_000;
export const SNAPSHOT_MS_MAX = 60_000;
export const PROBE_TIMEOUT_MS = 1_000;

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
  readonly command: readonly string[];
  /** The address of the product's own API. */
  readonly url: string;
  /** The address for etcd's clients. */
  readonly etcdUrl: string;
}

/** The product-specific parts of a cluster. */
export interface Product {
  readonly name: string;
  readonly nodes: readonly NodeConfig[];
  readonly leadership: (url: string) => Promise<LeadershipView>;
  /** Sets a key through one node, without retries. */
  readonly write: (url: string, signal: AbortSignal) => Promise<unknown>;
  /** Gets that key in the same way. */
  readonly read: (url: string, signal: AbortSignal) => Promise<unknown>;
}

export interface ClusterNode extends NodeConfig {
  readonly daemon: Daemon;
}

export const portOf = (url: string): number => Number(new URL(url).port);

/** Sends a JSON request and parses the response. Throws on a timeout or a status other than 200. */
export async function fetchJson(
  url: string,
  body?: object,
  signal: AbortSignal = AbortSignal.timeout(PROBE_TIMEOUT_MS),
): Promise<unknown> {
  const request = body && { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(url, { signal, ...request });
  const text = await response.text();
  if (response.status !== 200) throw new Error(`${url}: ${response.status} ${text}`);
  return JSON.parse(text);
}

export class Cluster implements Peer {
  readonly nodes: readonly ClusterNode[];

  constructor(
    readonly product: Product,
    /** Holds the data and the logs of all nodes. */
    readonly folder: string,
  ) {
    this.nodes = product.nodes.map((node, at) => {
      const name = `${product.name}-${at + 1}`;
      const logFile = join(folder, `${name}.log`);
      return { ...node, daemon: new Daemon({ name, command: node.command, logFile }) };
    });
  }

  get pids(): readonly number[] {
    return this.nodes.map(({ daemon }) => daemon.pid);
  }

  get running(): readonly ClusterNode[] {
    return this.nodes.filter(({ daemon }) => daemon.isRunning);
  }

  async start(extraFlags: readonly string[] = []): Promise<void> {
    for (const { daemon } of this.nodes) daemon.start(extraFlags);
    try {
      await this.waitUntilWritable();
    } catch (cause) {
      const logs = this.nodes.map(({ daemon }) => daemon.logTail()).join("\n");
      throw new Error(`${this.product.name} did not start: ${cause}\n${logs}`, { cause });
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map(({ daemon }) => daemon.kill()));
  }

  /** Waits until a write has succeeded through every node. */
  async waitUntilWritable(): Promise<void> {
    await this.leadership();
    for (const { url } of this.nodes) {
      await eventually(`a write on ${this.product.name}`, READY_MS, () =>
        this.product.write(url, AbortSignal.timeout(PROBE_TIMEOUT_MS)),
      );
    }
  }

  async term(): Promise<number> {
    return (await this.leadership()).term;
  }

  /** Returns the nodes, rotated so that the leader is at `position`. */
  async withLeaderAt(position: number): Promise<readonly ClusterNode[]> {
    const { leader } = await this.leadership();
    const { length } = this.nodes;
    return rotated(this.nodes, this.nodes.indexOf(leader) + length - (position % length));
  }

  /** Waits until `nodes` agree on a leader among them. */
  leadership(nodes = this.nodes): Promise<{ readonly leader: ClusterNode; readonly term: number }> {
    return eventually(`a leader of ${this.product.name}`, READY_MS, async () => {
      const views = await Promise.all(nodes.map(({ url }) => this.product.leadership(url)));
      const at = views.findIndex(({ leads }) => leads);
      const [leader, view] = [nodes[at], views[at]];
      if (leader === undefined || view === undefined) return null;
      return views.every((each) => each.leader === view.leader)
        ? { leader, term: view.term }
        : null;
    });
  }
}
