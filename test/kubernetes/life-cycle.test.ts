/** Operates the shipped image and chart under load, by `helm` and `kubectl` alone. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { disableDnsCache } from "../../src/net/dns";
import { readPage } from "../support/markdown";
import { IMAGE_REPOSITORY } from "./images";
import { OneNodeCluster, STEP_MS_MAX, untilPasses } from "./one-node";
import { Traffic } from "./traffic";

interface Pod {
  readonly metadata: { readonly uid: string };
  readonly status: {
    readonly podIP: string;
    readonly containerStatuses: readonly { readonly restartCount: number }[];
  };
}
interface Member {
  readonly id: number;
  readonly peer_address: string;
  readonly state: string;
  readonly healthy: boolean;
}

const CHART = "deploy/helm/balsa";
/** Five pods share one small node. */
const ONE_NODE = "antiAffinity=preferred,resources.requests.cpu=50m";
const VALUES = `image.repository=${IMAGE_REPOSITORY},${ONE_NODE}`;
const BACKUPS = "backup.to=/backups,backup.existingClaim=backups,backup.every=10s";
const DOMAIN = "balsa-peers.default.svc.cluster.local";
const hosts = (count: number) => Array.from({ length: count }, (_, at) => `balsa-${at}.${DOMAIN}`);
const urls = (count: number) => hosts(count).map((host) => `https://${host}:8080`);

disableDnsCache();
const cluster = new OneNodeCluster(process.env.KUBELET_FOLDER ?? "");
const kubectl = (words: string) => cluster.api.kubectl(words);
let traffic: Traffic;

beforeAll(() => cluster.start(), 2 * STEP_MS_MAX);
afterAll(async () => {
  await traffic?.stop();
  await cluster.stop();
});

const pods = async (): Promise<Pod[]> => JSON.parse(await kubectl("get pods -o json")).items;
const members = async (): Promise<Member[]> =>
  JSON.parse(await kubectl("exec balsa-0 -- balsa members --json")).members;
const secret = async (name: string, key: string) =>
  atob(JSON.parse(await kubectl(`get secret ${name} -o json`)).data[key]);
const install = (...settings: string[]) =>
  cluster.helm("install", "balsa", CHART, "--set", [VALUES, ...settings].join());
const uninstall = () => cluster.helm("uninstall", "balsa", "--cascade=foreground", "--wait");
const upgrade = (setting: string) =>
  cluster.helm("upgrade", "balsa", CHART, "--reuse-values", "--set", setting);

/** Returns the shell blocks under a heading of the manual's page. */
function commandsOf(heading: string): string[] {
  const sections = readPage("docs/kubernetes.md").split(/^#{2,3} /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
  return [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, script]) => script);
}

/** Waits until exactly the first `count` pods are the members, all of them healthy voters. */
async function settle(count: number): Promise<void> {
  await kubectl(`rollout status statefulset/balsa --timeout=${STEP_MS_MAX}ms`);
  await untilPasses(async () => {
    const found = (await members()).map((one) => `${one.peer_address} ${one.state} ${one.healthy}`);
    expect(found.toSorted()).toEqual(hosts(count).map((host) => `${host}:9080 voter true`));
    expect(await pods()).toHaveLength(count);
  });
}

let hasFailed = false;

/** Declares a step after which `count` pods must form the one cluster, with all its writes. */
function step(name: string, count: number, act: () => Promise<unknown>): void {
  const run = async () => {
    if (hasFailed) throw new Error("an earlier step has failed");
    hasFailed = true;
    await act();
    await settle(count);
    const { length } = traffic.acknowledged;
    await untilPasses(async () => expect(traffic.acknowledged.length).toBeGreaterThan(length + 20));
    for (const url of urls(count)) expect(await traffic.missingAt(url)).toEqual([]);
    expect(traffic.clusterIds.size).toBe(1);
    const containers = (await pods()).flatMap(({ status }) => status.containerStatuses);
    expect(containers.filter(({ restartCount }) => restartCount > 0)).toEqual([]);
    console.log(`${name}: ${traffic.summarize()}`);
    hasFailed = false;
  };
  test(name, run, 3 * STEP_MS_MAX);
}

step("install", 3, async () => {
  await install();
  await settle(3);
  const ca = await secret("balsa-tls", "ca.crt");
  const token = await kubectl("exec balsa-0 -- balsa auth add load --read load/ --write load/");
  traffic = new Traffic(urls(5), { ca, token });

  const service = "https://balsa.default.svc.cluster.local:8080";
  const statusOf = async (path: string, headers = {}) =>
    (await fetch(`${service}${path}`, { tls: { ca }, headers })).status;
  const login = btoa(`metrics:${await secret("balsa-auth", "metrics-password")}`);
  expect(await statusOf("/v1/kv/key")).toBe(401);
  expect(await statusOf("/v1/kv/key", { authorization: `Basic ${login}` })).toBe(403);
  expect(await statusOf("/metrics", { authorization: `Basic ${login}` })).toBe(200);
  const allowed = "get poddisruptionbudget balsa -o jsonpath={.status.disruptionsAllowed}";
  await untilPasses(async () => expect(await kubectl(allowed)).toBe("1"));
});

step("rolling update", 3, async () => {
  const before = (await pods()).map(({ metadata }) => metadata.uid);
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "backups" },
    spec,
  };
  await cluster.api.kubectl("create -f -", claim);
  await upgrade(`${BACKUPS},etcd.enabled=true,extraArgs={--log-format=json}`);
  await settle(3);
  expect((await pods()).filter(({ metadata }) => before.includes(metadata.uid))).toEqual([]);
});

step("refuse changes that would lose the quorum or the Secrets", 3, async () => {
  await expect(upgrade("replicas=1")).rejects.toThrow("scaling down to 1");
  await expect(upgrade("fullnameOverride=other")).rejects.toThrow("renaming balsa to other");
  await expect(upgrade("stopped=true,recover.pod=balsa-0")).rejects.toThrow("has not stopped");

  const secrets = () => kubectl("get secret balsa-tls balsa-auth -o jsonpath={.items[*].data}");
  const before = await secrets();
  const render = `helm template balsa ${CHART} --set ${VALUES} -s templates/secrets.yaml`;
  await expect(cluster.shell(`${render} | kubectl apply -f -`)).rejects.toThrow("immutable");
  expect(await secrets()).toBe(before);

  await kubectl("cordon worker");
  await kubectl("delete pod balsa-0");
  await expect(upgrade("podLabels.a=1")).rejects.toThrow(/balsa-0 is not ready.*InRevision=3/);
  const rehearse = (setting: string) =>
    cluster.helm("upgrade", "balsa", CHART, "--reuse-values", "--dry-run=server", "--set", setting);
  await rehearse("skipChecksInRevision=3");
  await expect(rehearse("skipChecksInRevision=2")).rejects.toThrow("balsa-0 is not ready");
  await kubectl("uncordon worker");
});

test(
  "use a Secret that was created before the release",
  async () => {
    await kubectl("create secret generic early-auth --from-literal=admin-password=mine");
    const values = `${VALUES},fullnameOverride=early,stopped=true,serviceAccount.create=true`;
    await cluster.helm("install", "early", CHART, "--set", values);
    await cluster.helm("uninstall", "early");
    expect(await secret("early-auth", "admin-password")).toBe("mine");
  },
  STEP_MS_MAX,
);

step("delete a pod with its volume", 3, async () => {
  const before = (await members()).map(({ id }) => id);
  await kubectl("delete pvc/data-balsa-1 pod/balsa-1");
  await untilPasses(async () =>
    expect((await members()).filter(({ id }) => !before.includes(id))).toHaveLength(1),
  );
});

step("scale from 3 to 5", 5, () => upgrade("replicas=5"));
step("scale from 5 to 3", 3, () => upgrade("replicas=3"));
step("scale to 5 again, on the old volumes", 5, () => upgrade("replicas=5"));

step("restart all pods with new addresses", 5, async () => {
  const before = (await pods()).map(({ status }) => status.podIP);
  await kubectl("delete pods --all");
  await settle(5);
  expect((await pods()).filter(({ status }) => before.includes(status.podIP))).toEqual([]);
});

step("uninstall and install again", 5, async () => {
  await uninstall();
  await install(BACKUPS, "replicas=5");
});

test(
  "restore a scheduled backup on empty volumes",
  async () => {
    if (hasFailed) throw new Error("an earlier step has failed");
    await traffic.stop();
    const last = "exec balsa-0 -- balsa set last write --json";
    const { revision } = JSON.parse(await kubectl(last));
    const volume = await kubectl("get pvc backups -o jsonpath={.spec.volumeName}");
    const folder = await kubectl(`get pv ${volume} -o jsonpath={.spec.local.path}`);
    const isComplete = (name: string) => new RegExp(`-r${revision}-i\\d+\\.backup$`).test(name);
    await untilPasses(async () => expect(readdirSync(folder).filter(isComplete)).not.toEqual([]));

    const [save, remove, createSecrets, restore] = commandsOf("Restore a backup");
    await cluster.shell(save);
    await cluster.shell(remove);
    await kubectl("delete secret balsa-auth balsa-tls");
    await cluster.shell(createSecrets);
    // Three pods leave enough unused volumes for the recovery.
    await cluster.shell("sed -i /^replicas:/d balsa-values.yaml");
    await cluster.shell(restore, { BACKUP: "/backups" });
    await settle(3);
    for (const url of urls(3)) expect(await traffic.missingAt(url)).toEqual([]);
  },
  3 * STEP_MS_MAX,
);

test(
  "recover from one volume",
  async () => {
    if (hasFailed) throw new Error("an earlier step has failed");
    await kubectl("exec balsa-0 -- balsa set after restore");
    const [stop, preview, recover, start] = commandsOf("Recover from one volume");
    await cluster.shell(stop);
    expect(await cluster.shell(preview)).toContain("nothing was changed");
    await expect(upgrade("recover.mode=confirm")).rejects.toThrow("Delete the claim data-balsa-1");
    expect(await cluster.shell(recover)).toContain("done:");
    await expect(upgrade("stopped=false")).rejects.toThrow("recover.pod needs stopped=true");
    await cluster.shell(start);
    await settle(3);
    for (const url of urls(3)) expect(await traffic.missingAt(url)).toEqual([]);
    expect(await kubectl("exec balsa-2 -- balsa get after")).toBe("restore");
  },
  3 * STEP_MS_MAX,
);
