/** Three nodes in one process, with real stores and disks and an in-memory transport. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { defaultLimits } from "../../src/actors/limits";
import type { LinkStatus, Transport, TransportHandlers } from "../../src/actors/links/transport";
import { NodeActor } from "../../src/actors/node.actor";
import {
  clusterId,
  diskId,
  initialConfiguration,
  type NodeId,
  nodeId,
  startId,
} from "../../src/model/types";
import { NodeMonitor } from "../../src/observe/node-monitor";
import { bunClock } from "../../src/platform/clock";
import { DataDirectory } from "../../src/platform/files";
import { openStore } from "../../src/store/directory/open-store";
import { BufferingLog } from "../../src/store/log/buffering-log";

const IDS = [1, 2, 3].map(nodeId);
const ADDRESS = "127.0.0.1:9080";
const founders = initialConfiguration(
  IDS.map((id) => ({ id, peerAddress: ADDRESS, diskId: null })),
);

/** Delivers messages in the next turn of the event loop, as sockets would. */
class Loopback {
  readonly #handlers = new Map<NodeId, TransportHandlers>();

  transportOf(id: NodeId): Transport {
    return {
      start: async (handlers) => {
        this.#handlers.set(id, handlers);
        for (const [peer, theirs] of this.#handlers) {
          if (peer === id) continue;
          handlers.onHandshake(theirs.hello());
          theirs.onHandshake(handlers.hello());
        }
      },
      setPeers: () => {},
      send: (to, message) => {
        const from = this.#handlers.get(id)?.hello();
        const receiver = this.#handlers.get(to);
        if (from === undefined || receiver === undefined) return false;
        const copy = new Uint8Array(message);
        setImmediate(() => this.#handlers.get(to)?.onMessage(from, copy));
        return true;
      },
      disconnect: () => {},
      redial: () => {},
      links: () => IDS.filter((peer) => peer !== id).map(openTo),
      stop: async () => {
        this.#handlers.delete(id);
      },
    };
  }
}

const openTo = (peer: NodeId): LinkStatus => ({
  peer,
  address: ADDRESS,
  state: "open",
  reason: null,
  aliveMs: null,
  hasInbound: true,
  apiAddress: null,
  refusal: null,
});

export interface LoopbackCluster {
  readonly nodes: readonly NodeActor[];
  /** One per node, or empty if the cluster is not observed. */
  readonly observatories: readonly NodeMonitor[];
  stop(): Promise<void>;
}

/** Starts a cluster under `path`. `isObserved` attaches observatories, as in production. */
export async function startCluster(path: string, isObserved: boolean): Promise<LoopbackCluster> {
  const loopback = new Loopback();
  const made = IDS.map((id) => makeNode(id, { path, loopback, isObserved }));
  for (const { node } of made) await node.start();
  const observatories = made.flatMap(({ monitor }) => monitor ?? []);
  for (const monitor of observatories) monitor.start();
  const nodes = made.map(({ node }) => node);
  while (!nodes.some(({ raft }) => raft.isServing)) await Bun.sleep(20);
  const stop = async () => {
    for (const monitor of observatories) monitor.end("stopped", "the measurement has finished");
    for (const node of nodes) await node.stop();
  };
  return { nodes, observatories, stop };
}

interface NodeSetup {
  readonly path: string;
  readonly loopback: Loopback;
  readonly isObserved: boolean;
}

function makeNode(id: NodeId, { isObserved, loopback, path }: NodeSetup) {
  const directory = new DataDirectory(join(path, `${id}`));
  const fail = (error: unknown): never => {
    throw error;
  };
  const { identity, projection, recovered, snapshots, store } = openStore(directory, {
    nodeId: id,
    clusterId: clusterId("measured"),
    founders,
    generateDiskId: () => diskId(randomBytes(16).toString("hex")),
    onDurable: (lastIndex, generation) => node.onLogDurable(lastIndex, generation),
    onFatal: fail,
  });
  const shared = { clock: bunClock, identity, logger: () => {}, recovered };
  const getDiagnostics = () => node.diagnostics();
  const monitor = isObserved
    ? new NodeMonitor({ ...shared, files: directory, diagnostics: getDiagnostics })
    : null;
  const transport = loopback.transportOf(id);
  const node: NodeActor = new NodeActor({
    ...shared,
    log: new BufferingLog(store),
    projection,
    snapshots,
    compaction: { snapshotIntervalMs: 300_000, snapshotEntries: 100_000 },
    transport: monitor?.wrapTransport(transport) ?? transport,
    ...(monitor && { watch: monitor.watch }),
    timing: { electionTimeoutMs: 2_000, heartbeatIntervalMs: 100 },
    limits: defaultLimits,
    startId: startId(id),
    apiAddress: "127.0.0.1:8080",
    peerAddress: null,
    onFailure: fail,
    onRemoved: fail,
  });
  return { node, monitor };
}
