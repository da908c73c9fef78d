/** Runs an unmodified kube-apiserver on Balsa, and on etcd for comparison. */
import { expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { BUSY_MACHINE_FLAGS } from "../harness/timing";
import { Kubernetes, type KubernetesObject, type WatchEvent } from "./kubernetes";
import { onBalsa, onEtcd, type Store } from "./programs";

const hasKubernetes = hasPrograms(
  {
    "kube-apiserver": "kubernetes-server",
    "kube-controller-manager": "kubernetes-server",
    "kube-scheduler": "kubernetes-server",
    kubectl: "kubernetes-client",
  },
  "conda-forge",
);
const hasEtcd = hasPrograms({ etcd: "etcd-server" });

/** Short intervals, so that events expire and compaction runs during the test. */
const FLAGS = ["--event-ttl", "10s", "--etcd-compaction-interval", "10s"];
const MAPS = "/api/v1/namespaces/test/configmaps";
const WRITERS = 8;
const WRITTEN = 400;

const namesOf = (list: KubernetesObject) => (list.items ?? []).map(({ metadata }) => metadata.name);

/**
 * Checks that a deployment gets its (unschedulable) pods and that both controllers hold their
 * leases.
 */
async function deploys(kubernetes: Kubernetes): Promise<void> {
  kubernetes.startControllers();
  await kubernetes.kubectl("create namespace test");
  await kubernetes.kubectl("-n test create deployment web --image web --replicas 3");
  await eventually("three pods that cannot be scheduled", EVENT_MS_MAX, async () => {
    const reasons = await kubernetes.kubectl(
      "-n test get pods -o jsonpath={.items[*].status.conditions[*].reason}",
    );
    return reasons === "Unschedulable Unschedulable Unschedulable" ? true : null;
  });
  const leases = await kubernetes.kubectl("-n kube-system get leases -o name");
  for (const name of ["kube-controller-manager", "kube-scheduler"]) expect(leases).toContain(name);
}

/** Creates a ConfigMap. After an error, the first attempt may have taken effect. */
const make = (kubernetes: Kubernetes, name: string) =>
  eventually(`the map ${name}`, EVENT_MS_MAX, async () => {
    const body = JSON.stringify({ metadata: { name }, data: { name } });
    const { status } = await kubernetes.fetch(MAPS, { method: "POST", body });
    return status === 201 || status === 409 ? true : null;
  });

/** Checks that a watch delivers every ConfigMap once and in order while the store's leader dies. */
async function watches(kubernetes: Kubernetes, killLeader: () => Promise<void>): Promise<void> {
  const { metadata } = await kubernetes.get(MAPS);
  const events: WatchEvent[] = [];
  const watching = (async () => {
    for await (const event of kubernetes.watch(MAPS, metadata.resourceVersion)) {
      events.push(event);
      if (events.length === WRITTEN) break;
    }
  })();
  const names = Array.from({ length: WRITTEN }, (_, at) => `map-${String(at).padStart(4, "0")}`);
  const waiting = [...names];
  const writer = async () => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
      await make(kubernetes, name);
    }
  };
  const writers = Array.from({ length: WRITERS }, writer);
  await eventually("half of them", EVENT_MS_MAX, () => waiting.length < WRITTEN / 2 || null);
  await killLeader();
  await Promise.all([...writers, watching]);
  const received = events.map(({ object }) => object.metadata.name);
  expect(received.toSorted()).toEqual(names);
  const versions = events.map(({ object }) => Number(object.metadata.resourceVersion));
  expect(versions).toEqual(versions.toSorted((one, other) => one - other));
}

/** Checks that all pages of a list use one revision until it is compacted. */
async function lists(kubernetes: Kubernetes): Promise<void> {
  const first = await kubernetes.get(`${MAPS}?limit=150`);
  expect(first.metadata.remainingItemCount).toBe(WRITTEN + 1 - 150);
  await kubernetes.kubectl("-n test delete configmap map-0399");
  const second = await kubernetes.get(`${MAPS}?limit=300&continue=${first.metadata.continue}`);
  expect(second.metadata.resourceVersion).toBe(first.metadata.resourceVersion);
  expect(namesOf(second)).toContain("map-0399");
  expect(namesOf(await kubernetes.get(MAPS))).not.toContain("map-0399");
  await eventually("the revision to be compacted", EVENT_MS_MAX, async () => {
    const late = await kubernetes.get(`${MAPS}?limit=300&continue=${first.metadata.continue}`);
    return late.code === 410 && late.reason === "Expired" ? true : null;
  });
}

/** Checks that the controllers' events expire. */
const forgetsEvents = (kubernetes: Kubernetes) =>
  eventually("events to expire", EVENT_MS_MAX, async () => {
    const { items } = await kubernetes.get("/api/v1/namespaces/test/events");
    return items?.length === 0 ? true : null;
  });

async function playOn({ killLeader, name, ports }: Store): Promise<void> {
  const store = ports.map((port) => `http://127.0.0.1:${port}`);
  const kubernetes = new Kubernetes(store, FLAGS);
  const startMs = performance.now();
  try {
    await kubernetes.start();
    await deploys(kubernetes);
    await watches(kubernetes, killLeader);
    await lists(kubernetes);
    await forgetsEvents(kubernetes);
    console.log(`Kubernetes on ${name}: ${Math.round(performance.now() - startMs)} ms`);
  } catch (error) {
    console.error(kubernetes.logs());
    throw error;
  } finally {
    await kubernetes.dispose();
  }
}

test.skipIf(!hasKubernetes)(
  "Kubernetes runs on Balsa, and does not miss a change when the leader dies",
  () => onBalsa(playOn, BUSY_MACHINE_FLAGS),
);

test.skipIf(!hasKubernetes || !hasEtcd)("Kubernetes passes the same test on etcd", () =>
  onEtcd(playOn),
);
