/** A Balsa cluster, started by `balsa serve` with default settings. */
import { join } from "node:path";
import { freePort } from "../../test/cluster/harness/ports";
import { Administrator } from "./administrator";
import { writeNodeCertificate } from "./certificates";
import {
  Cluster,
  fetchJson,
  type LeadershipView,
  type NodeConfig,
  SNAPSHOT_MS_MAX,
} from "./cluster";
import type { ListenPort } from "./hardware";

export interface ClusterOptions {
  readonly nodes?: number;
  readonly hasEtcdApi?: boolean;
  /** Turns on TLS on all ports, with client certificates, and etcd's API for `Administrator`. */
  readonly isSecure?: boolean;
  readonly listenPort?: ListenPort;
}

interface Status {
  readonly term: number;
  readonly leader: { readonly id: number; readonly address: string } | null;
}

async function leadership(url: string): Promise<LeadershipView> {
  const { term, leader } = (await fetchJson(`${url}/cluster/status`)) as Status;
  return { term, leader: leader?.id ?? null, leads: url.endsWith(`//${leader?.address}`) };
}

const write = (url: string, signal: AbortSignal): Promise<unknown> =>
  fetchJson(`${url}/set`, { key: "probe", value: "yes" }, signal);

const read = (url: string, signal: AbortSignal): Promise<unknown> =>
  fetchJson(`${url}/get/probe`, undefined, signal);

export async function snapshotBalsa({ nodes }: Cluster): Promise<void> {
  for (const { url } of nodes) {
    const signal = AbortSignal.timeout(SNAPSHOT_MS_MAX);
    await fetchJson(`${url}/v1/snapshot?timeout=${SNAPSHOT_MS_MAX}ms`, {}, signal);
  }
}

function tlsFlags(folder: string, id: number): readonly string[] {
  const { ca, cert, key } = writeNodeCertificate(folder, id);
  return ["--tls-cert", cert, "--tls-key", key, "--peer-tls-ca", ca, "--tls-client-ca", ca];
}

export function balsaCluster(
  executable: string,
  folder: string,
  options: ClusterOptions = {},
): Cluster {
  const { nodes: length = 3, isSecure = false, hasEtcdApi = isSecure } = options;
  const scheme = isSecure ? "https" : "http";
  const members = Array.from({ length }, (_, at) => ({ id: at + 1, port: freePort() }));
  const founders = members.map(({ id, port }) => `${id}=127.0.0.1:${port}`).join(",");
  const nodes = members.map(({ id, port }): NodeConfig => {
    const [api, etcd] = [`127.0.0.1:${freePort()}`, `127.0.0.1:${freePort()}`];
    const command = [
      ...[executable, "serve", "--id", `${id}`, "--cluster", founders],
      ...["--api", api, "--data", join(folder, `${id}`)],
      ...(hasEtcdApi ? ["--etcd", etcd] : []),
      ...(isSecure ? tlsFlags(folder, id) : []),
      ...(options.listenPort ? ["--peer", `127.0.0.1:${options.listenPort(port)}`] : []),
    ];
    return { command, url: `${scheme}://${api}`, etcdUrl: `${scheme}://${etcd}` };
  });
  if (isSecure) return new Cluster(new Administrator("balsa", nodes), folder);
  return new Cluster({ name: "balsa", nodes, leadership, read, write }, folder);
}
