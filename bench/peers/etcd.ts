/** An etcd cluster with default settings. Without TLS, probes use its JSON gateway. */
import { join } from "node:path";
import { eventually } from "../../test/cluster/harness/deadline";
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

/** The gateway writes 64-bit numbers as strings. */
interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly raftTerm: string;
}

async function leadership(url: string): Promise<LeadershipView> {
  const status = (await fetchJson(`${url}/v3/maintenance/status`, {})) as Status;
  const { header, leader = null, raftTerm } = status;
  return { term: Number(raftTerm), leader, leads: leader === header.member_id };
}

const write = (url: string, signal: AbortSignal): Promise<unknown> =>
  fetchJson(`${url}/v3/kv/put`, { key: btoa("probe"), value: btoa("yes") }, signal);

const read = (url: string, signal: AbortSignal): Promise<unknown> =>
  fetchJson(`${url}/v3/kv/range`, { key: btoa("probe") }, signal);

/** etcd has no call for a Raft snapshot, so it runs once with a threshold that it has passed. */
export async function snapshotEtcd(cluster: Cluster): Promise<void> {
  await cluster.stop();
  const findSnapshots = () =>
    new Set(new Bun.Glob("*/member/snap/*.snap").scanSync(cluster.folder));
  const earlier = findSnapshots();
  await cluster.start(["--snapshot-count", "1"]);
  await eventually(
    "etcd's snapshot",
    SNAPSHOT_MS_MAX,
    () => !findSnapshots().isSubsetOf(earlier) || null,
  );
}

function tlsFlags(folder: string, id: number): readonly string[] {
  const { ca, cert, key } = writeNodeCertificate(folder, id);
  const flags = [
    `cert-file=${cert}`,
    `key-file=${key}`,
    `trusted-ca-file=${ca}`,
    "client-cert-auth",
  ];
  return flags.flatMap((flag) => [`--${flag}`, `--peer-${flag}`]);
}

export function etcdCluster(
  folder: string,
  length = 3,
  listenPort: ListenPort = (port) => port,
  isSecure = false,
): Cluster {
  const scheme = isSecure ? "https" : "http";
  const peerUrls = Array.from({ length }, () => `${scheme}://127.0.0.1:${freePort()}`);
  const members = peerUrls.map((peerUrl, at) => `n${at}=${peerUrl}`).join(",");
  const nodes = peerUrls.map((peerUrl, at): NodeConfig => {
    const url = `${scheme}://127.0.0.1:${freePort()}`;
    const listenUrl = `${scheme}://127.0.0.1:${listenPort(Number(new URL(peerUrl).port))}`;
    const command = [
      ...["etcd", "--name", `n${at}`, "--data-dir", join(folder, `${at}`)],
      ...["--listen-client-urls", url, "--advertise-client-urls", url],
      ...["--listen-peer-urls", listenUrl, "--initial-advertise-peer-urls", peerUrl],
      ...["--initial-cluster", members],
      ...(isSecure ? tlsFlags(folder, at + 1) : []),
    ];
    return { command, url, etcdUrl: url };
  });
  if (isSecure) return new Cluster(new Administrator("etcd", nodes), folder);
  return new Cluster({ name: "etcd", nodes, leadership, read, write }, folder);
}
