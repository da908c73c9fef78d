/** The latency of kube-apiserver on each store. */
import { Kubernetes } from "../../test/cluster/etcd/kubernetes";
import type { Lab, System } from "../lab";
import { driveCreates } from "../load/kubernetes";
import { balsaCluster } from "../peers/balsa";
import type { Cluster } from "../peers/cluster";
import { etcdCluster } from "../peers/etcd";
import type { SystemName } from "../results";

interface ControlPlane extends System {
  readonly kubernetes: Kubernetes;
}

const LOADS = [
  { name: "ConfigMaps, 16 clients", clients: 16 },
  { name: "ConfigMaps, 1 client", clients: 1 },
];

async function startApi(lab: Lab, name: SystemName, peer: Cluster): Promise<ControlPlane> {
  const nodes = await peer.withLeaderAt(lab.pass);
  const kubernetes = new Kubernetes(nodes.map(({ etcdUrl }) => etcdUrl));
  process.once("exit", kubernetes.kill);
  lab.resources.defer(() => {
    process.off("exit", kubernetes.kill);
    return kubernetes.dispose();
  });
  await kubernetes.start();
  return { name, peer, kubernetes };
}

export async function measureKubernetes(lab: Lab): Promise<void> {
  const balsa = await lab.start((folder) => balsaCluster(folder, { hasEtcdApi: true }));
  const etcd = await lab.start(etcdCluster);
  const systems = await Promise.all([startApi(lab, "balsa", balsa), startApi(lab, "etcd", etcd)]);
  await lab.compare({
    loads: LOADS,
    systemsOf: () => systems,
    warmUpSeconds: () => 2,
    seconds: 0.75,
    run: ({ kubernetes }, { clients }, seconds) => driveCreates(kubernetes, clients, seconds),
  });
}
