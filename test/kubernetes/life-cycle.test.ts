/** Operates the shipped image and chart under load, by `helm` and `kubectl` alone. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { LEVEL_MAX } from "../../src/model/levels";
import { disableDnsCache } from "../../src/platform/net/dns";
import { projectRoot } from "../architecture/source";
import { readPage } from "../support/markdown";
import { IMAGE_REPOSITORY, PAUSE_IMAGE, RELEASE, RELEASED_CHART, RELEASED_LEVEL } from "./images";
import { OneNodeCluster, S3, STEP_MS_MAX, untilPasses } from "./one-node";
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
const VOLUME_BACKUPS = "backup.to=/backups,backup.existingClaim=backups";
/** The value of `backup.to` in the manual. */
const BACKUP = "s3://bucket/balsa";
const PAGE = readPage("docs/operations/kubernetes.md");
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
const uids = async () => (await pods()).map(({ metadata }) => metadata.uid);
const members = async (): Promise<Member[]> =>
  JSON.parse(await kubectl("exec balsa-0 -- balsa members --json")).members;
const secret = async (name: string, key: string) =>
  atob(JSON.parse(await kubectl(`get secret ${name} -o json`)).data[key]);
const status = async () => JSON.parse(await kubectl("exec balsa-0 -- balsa status --json"));
const secrets = () => kubectl("get secret balsa-tls balsa-auth -o jsonpath={.items[*].data}");
const install = (chart: string, settings: string) =>
  cluster.helm("install", "balsa", chart, "--set", `${VALUES},${settings}`);
const upgrade = (setting: string) =>
  cluster.helm("upgrade", "balsa", CHART, "--reuse-values", "--set", setting);

/** Helm 4's `--wait` can give up at once, or miss the deletion (helm/helm#31766). */
async function uninstall() {
  await cluster.helm("uninstall", "balsa");
  await untilPasses(async () => expect(await pods()).toEqual([]));
}

/** Returns the shell blocks under a heading of the manual's page. */
function commandsOf(heading: string): string[] {
  const sections = PAGE.split(/^#{2,3} /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
  return [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, script]) => script);
}

/** Runs the command in the page's text that starts with `start`. */
function runInline(start: string, variables = {}): Promise<string> {
  const command = PAGE.split("`").find((text) => text.startsWith(start));
  if (command === undefined) throw new Error(`the page has no command ${start}`);
  return cluster.shell(command, variables);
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

/** Creates an account in a new cluster, and writes with it. */
async function startTraffic(): Promise<void> {
  await settle(3);
  const ca = await secret("balsa-tls", "ca.crt");
  const token = await kubectl("exec balsa-0 -- balsa auth add load --read load/ --write load/");
  traffic = new Traffic(urls(5), { ca, token });
}

async function expectAllWrites(count: number): Promise<void> {
  for (const url of urls(count)) expect(await traffic.missingAt(url)).toEqual([]);
}

/** Reads the pod that a rollout replaces first, even if no pod is ready. */
const expectLog = (text: string) =>
  untilPasses(async () => expect(await kubectl("logs balsa-2")).toContain(text));

let hasFailed = false;

/** Declares a test that continues from the previous one. */
function stage(name: string, act: () => Promise<unknown>): void {
  const run = async () => {
    if (hasFailed) throw new Error("an earlier step has failed");
    hasFailed = true;
    await act();
    hasFailed = false;
  };
  test(name, run, 3 * STEP_MS_MAX);
}

/** Declares a stage after which `count` pods must form the one cluster, with all its writes. */
function step(name: string, count: number, act: () => Promise<unknown>): void {
  stage(name, async () => {
    await act();
    await settle(count);
    const { length } = traffic.acknowledged;
    await untilPasses(async () => expect(traffic.acknowledged.length).toBeGreaterThan(length + 20));
    await expectAllWrites(count);
    expect(traffic.clusterIds.size).toBe(1);
    const containers = (await pods()).flatMap(({ status }) => status.containerStatuses);
    expect(containers.filter(({ restartCount }) => restartCount > 0)).toEqual([]);
    console.log(`${name}: ${traffic.summarize()}`);
  });
}

step("last release: install its chart and image", 3, async () => {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const metadata = { name: "backups" };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec };
  await cluster.api.kubectl("create -f -", claim);
  await install(join(cluster.folder, RELEASED_CHART), `${VOLUME_BACKUPS},image.tag=${RELEASE}`);
  await startTraffic();
  expect((await status()).level).toBe(RELEASED_LEVEL);
});

step("last release: upgrade with the level held, and roll back", 3, async () => {
  const version = () => kubectl("exec balsa-0 -- balsa --version");
  const released = await version();
  await upgrade("image.tag=,extraArgs={--upgrade=manual}");
  await settle(3);
  expect(await version()).not.toBe(released);
  expect((await status()).level).toBe(RELEASED_LEVEL);
  await cluster.helm("rollback", "balsa", "1");
  await settle(3);
  expect(await version()).toBe(released);
});

step("last release: upgrade with unchanged values", 3, async () => {
  const before = await secrets();
  await upgrade("image.tag=");
  await settle(3);
  await untilPasses(async () => expect((await status()).level).toBe(LEVEL_MAX));
  expect(await secrets()).toBe(before);
  expect(await kubectl("exec balsa-0 -- balsa backup verify /backups")).toContain("revision");

  const steps = readPage("docs/operations/older-releases.md");
  const [protect] = steps.match(/^kubectl patch secret .*/m) ?? [""];
  await cluster.shell(protect);
  await cluster.helm("upgrade", "balsa", CHART, "--reuse-values");
  const isImmutable = "get secret balsa-tls balsa-auth -o jsonpath={.items[*].immutable}";
  expect(await kubectl(isImmutable)).toBe("true true");
});

stage("last release: delete everything", async () => {
  await traffic.stop();
  await uninstall();
  await runInline("kubectl delete pvc,secret");
  expect(await kubectl("get pvc,secret -o name")).toBe("persistentvolumeclaim/backups");
});

step("install", 3, async () => {
  await install(CHART, "admissionPolicy.enabled=true,ipv6.enabled=true");
  await startTraffic();

  const ca = await secret("balsa-tls", "ca.crt");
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

step("reset a lost password", 3, async () => {
  await cluster.shell("echo lost | kubectl exec -i balsa-0 -- balsa auth passwd admin");
  await untilPasses(() => expect(members()).rejects.toThrow("unauthenticated"));
  await cluster.shell(commandsOf("Certificates and passwords")[0]);
});

step("rolling update to a pinned ID and backups in S3 with a private CA", 3, async () => {
  const before = (await pods()).map(({ metadata }) => metadata.uid);
  await kubectl(`create secret generic s3-ca --from-file=ca.crt=${await cluster.startS3()}`);
  const settings = [
    `clusterId=${(await status()).cluster_id}`,
    "backup.caSecret=s3-ca,backup.every=10s,etcd.enabled=true,extraArgs={--log-format=json}",
  ];
  const [enable, verify] = commandsOf("Backups");
  const filled = enable
    .replace(/(\w+)=…/g, "$1=$$$1")
    .replace("--from-literal", "--from-literal=S3_ENDPOINT=$S3_ENDPOINT $&");
  await cluster.shell(`${filled.trim()} --set '${settings.join()}'`, S3);
  await settle(3);
  expect((await pods()).filter(({ metadata }) => before.includes(metadata.uid))).toEqual([]);
  const output = await untilPasses(() => cluster.shell(verify, { BACKUP }));
  expect(output).toMatch(/CLUSTER.*\d+ keys/s);
});

step("refuse changes that would lose the quorum or the Secrets", 3, async () => {
  await expect(upgrade("replicas=1")).rejects.toThrow("scaling down to 1");
  await expect(upgrade("fullnameOverride=other")).rejects.toThrow("renaming balsa to other");
  await expect(upgrade("stopped=true,recover.pod=balsa-0")).rejects.toThrow("has not stopped");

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
  const running = await untilPasses(async () => {
    expect(await kubectl("get statefulset balsa -o jsonpath={.status.readyReplicas}")).toBe("2");
    expect(await uids()).toHaveLength(3);
    return uids();
  });
  const manifest = `helm template balsa ${CHART} --set ${VALUES} -s templates/statefulset.yaml`;
  for (const command of ["helm rollback balsa 1", `${manifest} | kubectl apply -f -`]) {
    await expect(cluster.shell(command)).rejects.toThrow("only 2 of 3 pods are ready");
  }
  expect(await uids()).toEqual(running);
  await kubectl("uncordon worker");
  await settle(3);
  // The refused rollback has already changed the other objects.
  await cluster.helm("rollback", "balsa", "2");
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
  await runInline("kubectl delete pvc/");
  await untilPasses(async () =>
    expect((await members()).filter(({ id }) => !before.includes(id))).toHaveLength(1),
  );
});

step("undo a scale-up that never started", 3, async () => {
  const before = await uids();
  await kubectl("cordon worker");
  await upgrade("replicas=5");
  await untilPasses(async () =>
    expect(await kubectl("get statefulset balsa -o jsonpath={.status.updatedReplicas}")).toBe("2"),
  );
  await upgrade("replicas=3");
  await untilPasses(async () => expect(await uids()).toEqual(before));
  await kubectl("uncordon worker");
});

step("scale from 3 to 5", 5, () => upgrade("replicas=5"));
step("scale from 5 to 3", 3, () => upgrade("replicas=3"));
step("scale to 5 again, on the old volumes", 5, () => upgrade("replicas=5"));

step("restart all pods with new addresses", 5, async () => {
  const before = (await pods()).map(({ status }) => status.podIP);
  const deleted = await uids();
  // kubectl 1.34 can hang after it deletes several pods (kubernetes/kubernetes#135562).
  await kubectl("delete pods --all --wait=false");
  await untilPasses(async () =>
    expect((await uids()).filter((uid) => deleted.includes(uid))).toEqual([]),
  );
  await settle(5);
  expect((await pods()).filter(({ status }) => before.includes(status.podIP))).toEqual([]);
});

step("uninstall and install again", 5, async () => {
  await cluster.shell("helm get values balsa -o yaml > installed.yaml");
  await uninstall();
  await cluster.shell(`helm install balsa ${CHART} -f installed.yaml`);
});

stage("disaster: restore a scheduled backup on empty volumes", async () => {
  await traffic.stop();
  const { revision } = JSON.parse(await kubectl("exec balsa-0 -- balsa set last write --json"));
  const list = `exec balsa-0 -- balsa backup list ${BACKUP}`;
  await untilPasses(async () => expect(await kubectl(list)).toContain(`-r${revision}-i`));
  const { cluster_id: earlier } = await status();

  const [save, remove, createSecrets, restore] = commandsOf("Restore a backup");
  await cluster.shell(save);
  await cluster.shell(remove);
  // The commands must also succeed if nothing is left.
  await cluster.shell(remove);
  await kubectl("delete secret balsa-auth balsa-tls");
  await cluster.shell(createSecrets);
  // The page's recovery assumes three pods.
  await cluster.shell("sed -i /^replicas:/d balsa-values.yaml");
  await cluster.shell(restore, { BACKUP });
  await settle(3);
  await expectAllWrites(3);
  expect(await kubectl("exec balsa-2 -- balsa get last")).toBe("write");
  expect((await status()).cluster_id).not.toBe(earlier);
});

stage("disaster: recover a pinned cluster from one volume", async () => {
  await kubectl("exec balsa-0 -- balsa set after restore");
  const { cluster_id: pinned } = await status();
  const [stop, preview, recover, start] = commandsOf("Recover from one volume");
  await cluster.shell(stop);
  await upgrade(`clusterId=${pinned}`);
  expect(await cluster.shell(preview)).toContain("nothing was changed");
  await expect(upgrade("recover.mode=confirm")).rejects.toThrow("Delete the claim data-balsa-1");
  expect(await cluster.shell(recover)).toContain("done:");
  await expect(upgrade("stopped=false")).rejects.toThrow("recover.pod needs stopped=true");
  await cluster.shell(start);
  await settle(3);
  await expectAllWrites(3);
  expect(await kubectl("exec balsa-2 -- balsa get after")).toBe("restore");
});

stage("disaster: copy the volumes out, salvage them and restore the result", async () => {
  const EARLIER = (await status()).cluster_id.slice(0, 16);
  const list = `exec balsa-0 -- balsa backup list ${BACKUP}`;
  await untilPasses(async () => expect(await kubectl(list)).toContain(EARLIER));
  await kubectl("exec balsa-0 -- balsa set before salvage");
  const [stop] = commandsOf("Recover from one volume");
  const [copy] = commandsOf("Copy the volumes out");
  const [save, remove, , restore] = commandsOf("Restore a backup");
  await cluster.shell(stop);
  for (const pod of ["balsa-0", "balsa-1", "balsa-2"]) {
    const script = copy.replaceAll("balsa-0", pod).replace("busybox", PAUSE_IMAGE);
    expect(await cluster.shell(script)).toContain("identity.balsa: OK");
  }
  const PATH = `${join(projectRoot, "dist")}:${process.env.PATH}`;
  expect(await runInline("balsa salvage", { PATH })).toContain("no later log entry");

  await cluster.shell(save);
  await cluster.shell(remove);
  await cluster.shell(restore, { BACKUP: await cluster.upload("rescue.backup"), EARLIER });
  await settle(3);
  await expectAllWrites(3);
  expect(await kubectl("exec balsa-2 -- balsa get before")).toBe("salvage");
});

stage("disaster: wait after the loss of all volumes, and start empty on request", async () => {
  const { cluster_id: lost } = await status();
  const list = `exec balsa-0 -- balsa backup list ${BACKUP}`;
  await untilPasses(async () => expect(await kubectl(list)).toContain(lost.slice(0, 16)));
  await upgrade("stopped=true");
  await kubectl("delete pvc -l app.kubernetes.io/instance=balsa");
  await upgrade(`stopped=false,clusterId=${lost}`);
  await expectLog(`--cluster-id is ${lost}`);
  await upgrade("clusterId=");
  await expectLog(`--new-cluster-after ${lost.slice(0, 16)}`);

  const [startEmpty] = commandsOf("Start again without the data");
  await cluster.shell(startEmpty, { EARLIER: lost.slice(0, 16) });
  await settle(3);
  expect((await status()).cluster_id).not.toBe(lost);
  expect(await kubectl("exec balsa-0 -- balsa list")).toBe("");
});
