/** The latency of kube-apiserver on each store. */
import { Kubernetes } from "../../test/cluster/etcd/kubernetes";
import type { Lab } from "../lab";
import { type CreateLoad, driveCreates, KUBERNETES_LOADS } from "../load/kubernetes";
import type { HttpCluster } from "../peers/http-cluster";
import { withCpuTime } from "../peers/usage";
import { ETCD, isOnPath } from "../preflight";
import { runInterleaved } from "../rounds";
import { medianColumns, reportToMetrics, type Scenario } from "../scenario";

interface ControlPlane {
  readonly store: HttpCluster;
  readonly kubernetes: Kubernetes;
}

const name = "kubernetes";

async function drive(lab: Lab, system: ControlPlane, variant: CreateLoad, seconds: number) {
  const { kubernetes, store } = system;
  const run = () =>
    withCpuTime(
      () => store.usage(),
      () => driveCreates(kubernetes, variant, seconds),
    );
  const report = await lab.observe(store, run, `${name} ${variant.name}`);
  const { eventMeanMs, meanMs } = report;
  return { meanMs, eventMeanMs, ...reportToMetrics(report, store) };
}

async function measure(lab: Lab, systems: readonly ControlPlane[]): Promise<void> {
  const { rounds, seconds, warmUpSeconds } = lab.settings;
  const busy = KUBERNETES_LOADS.filter(({ pauseMs }) => pauseMs === 0);
  for (const system of systems) {
    for (const variant of busy) await drive(lab, system, variant, warmUpSeconds / busy.length);
  }
  await runInterleaved({ rounds, variants: KUBERNETES_LOADS, systems }, async (turn) => {
    const { round, system, variant } = turn;
    const metrics = await drive(lab, system, variant, seconds);
    lab.record({ scenario: name, variant: variant.name, peer: system.store.name, round, metrics });
  });
}

/** Starts one kube-apiserver for each store, with the addresses of all its nodes. */
async function measureOn(lab: Lab, stores: readonly HttpCluster[]): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const systems = stores.map((store) => {
    const kubernetes = new Kubernetes(store.nodes.map(({ url }) => url));
    process.once("exit", kubernetes.kill);
    cleanup.defer(() => kubernetes.dispose());
    return { store, kubernetes };
  });
  await Promise.all(systems.map(({ kubernetes }) => kubernetes.start()));
  await measure(lab, systems);
}

const scenario: Scenario = {
  name,
  order: 66,
  title: "Creates through kube-apiserver",
  about:
    "Each system has its own `kube-apiserver`, which connects to all three nodes. Clients create " +
    "ConfigMaps of 1 KiB, and one watch receives them. Both times start when a client sends its " +
    "request, so they include the work of `kube-apiserver`. The first load pauses for 20 ms " +
    "after each response, like a mostly idle cluster. CPU is that of the store alone.",
  axis: "load",
  columns: medianColumns("meanMs", "eventMeanMs", "p99Ms", "ratePerSecond", "cpuMsPerThousand"),
  plots: [{ kind: "bars", metric: "meanMs" }],
  requirements: ETCD,
  async run(lab) {
    if (!isOnPath("kube-apiserver")) {
      lab.log("skipped: `kube-apiserver` (conda-forge's kubernetes-server) is not on the PATH");
      return;
    }
    await lab.withClusters("balsa", [{ api: "etcd" }], (balsa) =>
      lab.withClusters("etcd", [{}], (etcd) => measureOn(lab, [...balsa, ...etcd])),
    );
  },
};
export default scenario;
