/** The latency of kube-apiserver on each store. */
import { Kubernetes } from "../../test/cluster/etcd/kubernetes";
import type { Contender } from "../contenders";
import type { Lab, System } from "../lab";
import { driveCreates } from "../load/kubernetes";

interface ControlPlane extends System {
  readonly kubernetes: Kubernetes;
}

const LOADS = [
  { name: "ConfigMaps, 16 clients", clients: 16 },
  { name: "ConfigMaps, 1 client", clients: 1 },
];

async function startApi(lab: Lab, { create, name }: Contender): Promise<ControlPlane> {
  const peer = await lab.start((folder) => create(folder, { hasEtcdApi: true }));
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

export async function measureKubernetes(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const systems: ControlPlane[] = [];
  for (const contender of contenders) systems.push(await startApi(lab, contender));
  await lab.compare({
    loads: LOADS,
    systemsOf: () => systems,
    warmUpSeconds: () => 2,
    seconds: 0.75,
    run: ({ kubernetes }, { clients }, seconds) => driveCreates(kubernetes, clients, seconds),
  });
}
