/**
 * Moves a Kubernetes control plane from etcd to Balsa with the commands in
 * docs/operations/moving-from-etcd.md.
 */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { balsaCommand, cleanEnvironment } from "../harness/node-process";
import { freePort } from "../harness/ports";
import { Kubernetes } from "./kubernetes";
import { Etcd } from "./programs";

const isPossible =
  hasPrograms({ etcd: "etcd-server", etcdctl: "etcd-client" }) &&
  hasPrograms(
    {
      "kube-apiserver": "kubernetes-server",
      "kube-controller-manager": "kubernetes-server",
      "kube-scheduler": "kubernetes-server",
    },
    "conda-forge",
  );

const TEST_MS_MAX = 900_000;
const CONTROLLERS = ["deployment", "replicaset", "serviceaccount", "garbagecollector"];
const MAP_COUNT = 200;
const MAPS = "/api/v1/namespaces/test/configmaps";
const PODS = "/api/v1/namespaces/test/pods";
const EVENTS = "/api/v1/namespaces/test/events";
const DEPLOYMENTS = "/apis/apps/v1/namespaces/test/deployments";
const COLLECTIONS = [
  ...[MAPS, PODS, DEPLOYMENTS, "/apis/apps/v1/replicasets", "/api/v1/namespaces"],
  ...["/api/v1/serviceaccounts", "/apis/rbac.authorization.k8s.io/v1/clusterroles"],
];

/** Returns the shell commands in one section of the page. */
function commandsOf(heading: string): readonly string[] {
  const page = readFileSync(join(projectRoot, "docs/operations/moving-from-etcd.md"), "utf8");
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? "";
  return [...section.matchAll(/```sh\n(.*?)```/gs)].flatMap(([, block = ""]) =>
    block
      .replaceAll("\\\n", "")
      .trim()
      .split(/\s*\n\s*/),
  );
}

/** Runs the page's commands in a temporary folder, with local ports for the example addresses. */
class Operator {
  readonly #folder = mkdtempSync(join(tmpdir(), "balsa-kubernetes-move-"));
  readonly #ports: Map<string, number>;
  readonly #nodes: Bun.Subprocess[] = [];

  /** Balsa takes over etcd's client ports, so that the flags of kube-apiserver do not change. */
  constructor(ports: readonly number[]) {
    this.#ports = new Map(ports.map((port, at) => [`10.0.0.${at + 1}:2379`, port]));
  }

  /** Runs the command of the move that contains `words`, and returns its output. */
  run(words: string): Promise<string> {
    return this.#execute(this.#find(words));
  }

  /** Runs the command that counts Balsa's keys, with `revision` in place of the example. */
  readAt(revision: number): Promise<string> {
    return this.#execute(this.#find("--rev ").replace(/--rev \d+/, `--rev ${revision}`));
  }

  /** Starts one member, with the flags that the page recommends for Kubernetes. */
  restore(id: number): void {
    const flags = commandsOf("Kubernetes")[0]?.match(/--history-\w+ \w+/g) ?? [];
    expect(flags).not.toBeEmpty();
    const command = this.#find("balsa restore")
      .replace("--name a", `--name ${"abc"[id - 1]}`)
      .replaceAll(" 10.0.0.1:", ` 10.0.0.${id}:`)
      // As in etcd, on loopback. `procedures/security.test.ts` moves to a cluster with `--certs`.
      .replace(/--certs \S+ /, "")
      .replace("/var/lib/balsa", `data-${id}`);
    const words = this.#localized([command, ...flags, "--log-level error"].join(" "));
    const options = { cwd: this.#folder, env: cleanEnvironment() };
    this.#nodes.push(Bun.spawn(words, { ...options, stdio: ["ignore", "ignore", "inherit"] }));
  }

  async dispose(): Promise<void> {
    for (const node of this.#nodes) node.kill("SIGKILL");
    await Promise.all(this.#nodes.map((node) => node.exited));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #execute(command: string): Promise<string> {
    return Bun.$`${this.#localized(command)}`.cwd(this.#folder).text();
  }

  #find(words: string): string {
    const command = commandsOf("Moving from etcd").find((line) => line.includes(words));
    if (command === undefined) throw new Error(`the page has no command with "${words}"`);
    return command;
  }

  #localized(command: string): string[] {
    const [program = "", ...words] = command
      .replace("etcd.example", "10.0.0.1")
      .replace(/10\.0\.0\.\d:\d+/g, (address) => {
        if (!this.#ports.has(address)) this.#ports.set(address, freePort());
        return `127.0.0.1:${this.#ports.get(address)}`;
      })
      .split(/ +/)
      .map((word) => (word === '""' ? "" : word));
    const balsa = balsaCommand();
    return [...(program === "balsa" ? balsa : [program]), ...words];
  }
}

async function send(kubernetes: Kubernetes, method: string, path: string, object: object) {
  const response = await kubernetes.fetch(path, { method, body: JSON.stringify(object) });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
}

/** Waits until the controllers have created `count` pods and the scheduler has rejected them. */
const hasPods = (kubernetes: Kubernetes, count: number) =>
  eventually(`${count} unschedulable pods`, 3 * EVENT_MS_MAX, async () => {
    const { items = [] } = await kubernetes.get(PODS);
    const deployment = JSON.stringify(await kubernetes.get(`${DEPLOYMENTS}/web`));
    const areRejected = items.every((pod) => JSON.stringify(pod).includes("Unschedulable"));
    const isObserved = deployment.includes(`"updatedReplicas":${count},`);
    return (items.length === count && areRejected && isObserved) || null;
  });

async function fill(kubernetes: Kubernetes): Promise<void> {
  await send(kubernetes, "POST", "/api/v1/namespaces", { metadata: { name: "test" } });
  const labels = { app: "web" };
  const template = { metadata: { labels }, spec: { containers: [{ name: "web", image: "web" }] } };
  const spec = { replicas: 3, selector: { matchLabels: labels }, template };
  await send(kubernetes, "POST", DEPLOYMENTS, { metadata: { name: "web" }, spec });
  const maps = Array.from({ length: MAP_COUNT }, (_, at) => ({
    metadata: { name: `map-${at}` },
    data: { text: `${at} `.repeat(at) },
  }));
  while (maps.length > 0) {
    await Promise.all(maps.splice(0, 10).map((map) => send(kubernetes, "POST", MAPS, map)));
  }
  await hasPods(kubernetes, 3);
}

/** Returns whole objects, including their UIDs and resource versions. */
async function readObjects(kubernetes: Kubernetes) {
  const lists = await Promise.all(COLLECTIONS.map((path) => kubernetes.get(path)));
  return lists.flatMap(({ items = [] }) => items);
}

async function callGateway(port: number, path: string, request: object) {
  const body = JSON.stringify(request);
  return (await fetch(`http://127.0.0.1:${port}/v3/${path}`, { method: "POST", body })).json();
}

/** Returns the stored events, each with the TTL that its lease was granted with. */
async function readEvents(port: number) {
  const range = { key: btoa("/registry/events/"), range_end: btoa("/registry/events0") };
  const { kvs }: { kvs: { lease: string }[] } = await callGateway(port, "kv/range", range);
  const withTtl = async (event: { lease: string }) => {
    const { grantedTTL } = await callGateway(port, "lease/timetolive", { ID: event.lease });
    return { ...event, grantedTtlS: Number(grantedTTL) };
  };
  return Promise.all(kvs.map(withTtl));
}

test.skipIf(!isPossible)(
  "a Kubernetes control plane moves from etcd to Balsa, and its controllers continue",
  async () => {
    await using cleanup = new AsyncDisposableStack();
    const etcd = new Etcd(3);
    const [port = 0] = etcd.ports;
    const operator = new Operator(etcd.ports);
    const kubernetes = new Kubernetes(etcd.ports.map((each) => `http://127.0.0.1:${each}`));
    cleanup.defer(() => etcd.stop());
    cleanup.defer(() => operator.dispose());
    cleanup.defer(() => kubernetes.dispose());
    await etcd.start();
    await kubernetes.start();
    kubernetes.startControllers(CONTROLLERS);
    await fill(kubernetes);

    await operator.run("snapshot save");
    expect(await operator.run("backup verify")).not.toContain("warning");
    const objects = await readObjects(kubernetes);
    expect(objects.length).toBeGreaterThan(MAP_COUNT + 50);

    await kubernetes.stopApi();
    const events = await readEvents(port);
    expect(events.length).toBeGreaterThan(3);
    for (const { grantedTtlS } of events) expect(grantedTtlS).toBeGreaterThanOrEqual(3600);
    const { count, header } = JSON.parse(await operator.run("etcd.example:2379 get"));
    const { revision } = header;
    await operator.run("snapshot save");
    await etcd.shutDown();
    for (const id of [1, 2, 3]) operator.restore(id);
    const read = await eventually("Balsa", EVENT_MS_MAX, () => operator.readAt(revision));
    expect(JSON.parse(read).count).toBe(count);
    expect(await readEvents(port)).toEqual(events);
    await kubernetes.start();

    expect(await readObjects(kubernetes)).toEqual(objects);
    // The resource version from before the move is still the precondition of an update.
    const map = objects.find(({ metadata }) => metadata.name === "map-7") ?? {};
    await send(kubernetes, "PUT", `${MAPS}/map-7`, { ...map, data: { text: "moved" } });
    const outdated = send(kubernetes, "PUT", `${MAPS}/map-7`, map);
    await expect(outdated).rejects.toThrow("the object has been modified");
    const { metadata } = await kubernetes.get(`${MAPS}/map-7`);
    expect(Number(metadata.resourceVersion)).toBeGreaterThan(revision);

    const scale = { metadata: { name: "web" }, spec: { replicas: 5 } };
    await send(kubernetes, "PUT", `${DEPLOYMENTS}/web/scale`, scale);
    await hasPods(kubernetes, 5);
    await eventually("new events", EVENT_MS_MAX, async () => {
      const { items = [] } = await kubernetes.get(EVENTS);
      return items.length > events.length || null;
    });
    // Events still expire with the leases that etcd granted.
    const leases = new Set(events.map(({ lease }) => lease));
    for (const ID of leases) await callGateway(port, "lease/revoke", { ID });
    expect((await readEvents(port)).filter(({ lease }) => leases.has(lease))).toEqual([]);
  },
  TEST_MS_MAX,
);
