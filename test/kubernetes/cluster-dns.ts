/**
 * Stands in for cluster DNS and kube-proxy: dnsmasq serves the ready endpoints of each Service,
 * under the name of the Service and under those of its pods.
 */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Kubernetes } from "../cluster/etcd/kubernetes";

interface EndpointSlice {
  readonly metadata: { readonly namespace: string; readonly labels: Record<string, string> };
  readonly endpoints:
    | readonly {
        readonly addresses: readonly string[];
        readonly hostname?: string;
        readonly conditions: { readonly ready?: boolean };
      }[]
    | null;
}

const REFRESH_MS = 500;

function hostLines({ endpoints, metadata }: EndpointSlice): string[] {
  const name = metadata.labels["kubernetes.io/service-name"];
  const service = `${name}.${metadata.namespace}.svc.cluster.local`;
  return (endpoints ?? [])
    .filter(({ conditions }) => conditions.ready)
    .map(({ addresses: [address], hostname }) =>
      hostname ? `${address} ${hostname}.${service} ${service}` : `${address} ${service}`,
    );
}

/** Serves DNS at `address`. Returns the function that stops it. */
export function serveClusterDns(api: Kubernetes, address: string, folder: string): () => void {
  const hosts = join(folder, "hosts");
  let served = "";
  writeFileSync(hosts, served);
  const dnsmasq = Bun.spawn(
    [
      ...["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts"],
      ...[`--listen-address=${address}`, "--local=/#/", `--addn-hosts=${hosts}`],
    ],
    { stdio: ["ignore", "ignore", Bun.file(join(folder, "dnsmasq.log"))] },
  );
  const refresh = async () => {
    const response = await api.fetch("/apis/discovery.k8s.io/v1/endpointslices");
    const { items } = (await response.json()) as { items: readonly EndpointSlice[] };
    const current = items.flatMap(hostLines).join("\n");
    if (current === served) return;
    served = current;
    writeFileSync(`${hosts}.new`, `${served}\n`);
    renameSync(`${hosts}.new`, hosts);
    dnsmasq.kill("SIGHUP");
  };
  // After a failed request, the next one catches up.
  const timer = setInterval(() => refresh().catch(() => {}), REFRESH_MS);
  return () => {
    clearInterval(timer);
    dnsmasq.kill();
  };
}
