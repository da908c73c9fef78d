/**
 * How soon a client with TLS works again after a fault, on each runtime and route. To compare it
 * with earlier clients under the same faults, list their commits in `BALSA_COMPARED_CLIENTS`.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { bundleForNode } from "../../../bench/fleet/fleet";
import { Relay } from "../../../bench/fleet/relay";
import { Lab } from "../../../bench/lab";
import { balsaCluster } from "../../../bench/peers/balsa";
import { clientTlsOf } from "../../../bench/peers/certificates";
import { portOf } from "../../../bench/peers/cluster";
import { BACKOFF_MS_MAX, TRY_TIMEOUT_MS_DEFAULT } from "../../../src/client/model/limits";
import { projectRoot } from "../../architecture/source";
import { hasPrograms } from "../../support/requirements";
import { until } from "../../support/until";
import {
  kubernetesEndpoints,
  NGINX_TTL_MS,
  startHaproxy,
  startService,
  startTlsNginx,
} from "../harness/balancers";
import { eventually, pause } from "../harness/deadline";
import { checkOutVersion } from "../harness/earlier-version";
import { EXECUTABLE } from "../harness/executable";
import { PeerLinks } from "../harness/peer-links";

const VERSIONS = ["current", ...(process.env.BALSA_COMPARED_CLIENTS?.split(",") ?? [])];
const RUNTIMES = { Node: "node", Bun: process.execPath };
const CLIENTS = VERSIONS.flatMap((version) =>
  Object.keys(RUNTIMES).map((runtime) => ({ runtime, version })),
);
const PROXIES = ["HAProxy", "nginx"];
const ROUTES = ["direct", "Service and pods", ...PROXIES];
/** A route that loses locks, which shows that the fault reaches the holders. */
const CONTROL = "Service alone";
const HOLDERS_PER_RUNTIME = 20;
/** Longer than every TTL. */
const FAILURE_MS = NGINX_TTL_MS + 2000;
/** A balancer needs two health checks to use a node again. */
const HEALTH_CHECKS_MS = 2000;
/** A client may need as long to recover as the fault has lasted, up to this time. */
const RECOVERY_MS_MAX = 12_000;
const WARM_UP_MS = 2000;
const WAIT_MS = 90_000;

const lab = new Lab(0, true, console.log);
const links = lab.resources.use(new PeerLinks());
const bundles = {};
const balancers = {};
let cluster = null;
let clientCount = 0;

async function freeze(processes, ms) {
  for (const each of processes) each.signal("SIGSTOP");
  await pause(ms);
  for (const each of processes) each.signal("SIGCONT");
}

async function restart({ daemon }, signal, downMs) {
  daemon.signal(signal);
  await eventually("the node to exit", WAIT_MS, () => (daemon.isRunning ? null : true));
  await pause(downMs);
  daemon.start();
}

const stall = (ms, ttlMs) => ({
  hasRelays: true,
  ttlMs,
  inject: ({ relays }) => Promise.all(relays.map((relay) => relay.stall(ms))),
});

async function restartInTurn({ nodes }) {
  for (const node of nodes) {
    // Together, the restarts last until the first renewal of the longest TTL.
    await restart(node, "SIGTERM", NGINX_TTL_MS / 3 / nodes.length);
    const isReady = async () => (await fetch(`${node.url}/readyz`, { tls: clientTlsOf("app") })).ok;
    await until(isReady, { intervalMs: 200, retriesErrors: true, timeoutMs: WAIT_MS });
    await pause(HEALTH_CHECKS_MS);
  }
}

/** The manual promises that locks survive these on each route, with its TTL for nginx. */
const nodeFailure = (inject) => ({
  inject,
  holders: HOLDERS_PER_RUNTIME,
  nginxTtlMs: NGINX_TTL_MS,
});

const FAULTS = {
  "a follower freezes": nodeFailure(({ follower }) => freeze([follower.daemon], FAILURE_MS)),
  "the leader freezes": nodeFailure(({ leader }) => freeze([leader.daemon], FAILURE_MS)),
  "a follower is cut off": nodeFailure(({ follower }) => links.cut(follower.daemon, FAILURE_MS)),
  "the leader is cut off": {
    ...nodeFailure(({ leader }) => links.cut(leader.daemon, FAILURE_MS)),
    routes: [...ROUTES, CONTROL],
  },
  "the leader is killed and stays down": nodeFailure(({ leader }) =>
    restart(leader, "SIGKILL", FAILURE_MS),
  ),
  "a rolling restart": nodeFailure(restartInTurn),
  "the leader is killed": { inject: ({ leader }) => restart(leader, "SIGKILL", 5000) },
  "the leader restarts": { inject: ({ leader }) => restart(leader, "SIGTERM", 1000) },
  "the proxy freezes for 3 s": {
    routes: PROXIES,
    inject: () => freeze(Object.values(balancers), 3000),
  },
  "the proxy reloads": {
    routes: PROXIES,
    inject: () => Object.values(balancers).map(({ reload }) => reload()),
  },
  "all connections of 3 s are stuck": stall(3000, 10_000),
  "all connections of 9 s are stuck": stall(9000, 24_000),
};

function portsOf(route, nodes) {
  const nodePorts = nodes.map(({ url }) => portOf(url));
  if (route === "direct") return nodePorts;
  if (route === CONTROL) return [balancers.Service.port];
  if (PROXIES.includes(route)) return [balancers[route].port];
  return kubernetesEndpoints().map((endpoint) => {
    const pod = /^balsa-(\d)\./.exec(endpoint);
    return pod === null ? balancers.Service.port : nodePorts[pod[1]];
  });
}

function startClient({ runtime, version }, ports, leases) {
  const options = { endpoints: ports.map((port) => `127.0.0.1:${port}`), ...clientTlsOf("app") };
  const settings = { bundle: bundles[version], name: `client${clientCount++}`, options, ...leases };
  const args = [join(import.meta.dir, "client-recovery-program.mjs"), JSON.stringify(settings)];
  const child = spawn(RUNTIMES[runtime], args, { stdio: ["pipe", "pipe", "inherit"] });
  const events = [];
  createInterface(child.stdout).on("line", (line) => events.push(JSON.parse(line)));
  return {
    takeLeases: () => child.stdin.write("\n"),
    timesOf: (name, sinceMs = 0) =>
      events.filter(({ atMs, event }) => event === name && atMs > sinceMs).map(({ atMs }) => atMs),
    [Symbol.dispose]: () => void child.kill("SIGKILL"),
  };
}

const allReport = (clients, event, sinceMs = 0, count = 1) =>
  eventually(`all clients to report "${event}"`, WAIT_MS, () =>
    clients.every(({ timesOf }) => timesOf(event, sinceMs).length >= count) ? true : null,
  );

function summarize({ route, runtime, timesOf, version }, faultAtMs, repairAtMs) {
  const servedAtMs = [faultAtMs, ...timesOf("served", faultAtMs)];
  return {
    route,
    runtime,
    version,
    longestGapMs: Math.max(...servedAtMs.slice(1).map((atMs, index) => atMs - servedAtMs[index])),
    afterRepairMs: timesOf("served", repairAtMs)[0] - repairAtMs,
    locksLost: timesOf("lock lost").length,
    registrationsLost: timesOf("registration lost").length,
  };
}

async function runFault(fault) {
  const { hasRelays, holders = 1, inject, routes = ROUTES } = fault;
  const { ttlMs = 10_000, nginxTtlMs = ttlMs } = fault;
  using cleanup = new DisposableStack();
  await cluster.waitUntilWritable();
  const nodes = await cluster.withLeaderAt(1);
  const [follower, leader] = nodes;
  const relays = [];
  const throughRelay = (port) => {
    relays.push(cleanup.use(new Relay(port)));
    return relays.at(-1).port;
  };
  const clients = [];
  for (const route of routes) {
    for (const kind of CLIENTS) {
      const ports = portsOf(route, nodes);
      const leases = { holders, ttlMs: route === "nginx" ? nginxTtlMs : ttlMs };
      const client = startClient(kind, hasRelays ? ports.map(throughRelay) : ports, leases);
      clients.push({ ...kind, ...cleanup.use(client), route });
      // The handshakes of all holders at once would starve the nodes of a small machine.
      await allReport(clients, "served");
    }
  }
  await pause(WARM_UP_MS);
  // The fault begins shortly before the first renewals, which leaves them the least time.
  for (const client of clients) client.takeLeases();
  await Promise.all([allReport(clients, "locked", 0, holders), pause(0.3 * ttlMs)]);
  const faultAtMs = Date.now();
  await inject({ follower, leader, nodes, relays });
  const repairAtMs = Date.now();

  await cluster.waitUntilWritable();
  await cluster.product.set(follower.url, "config/version", `${repairAtMs}`);
  for (const event of ["served", "changed"]) await allReport(clients, event, repairAtMs);
  await allReport(clients, "registration renewed", Math.max(repairAtMs, faultAtMs + 0.6 * ttlMs));
  const results = clients.map((client) => summarize(client, faultAtMs, repairAtMs));
  return { faultMs: repairAtMs - faultAtMs, results };
}

const hasTools = hasPrograms({ haproxy: "haproxy", nginx: "nginx", node: "nodejs" });

describe.skipIf(!hasTools)("calls, leases and a watch recover after", () => {
  beforeAll(async () => {
    const cleanup = lab.resources.use(new DisposableStack());
    for (const version of VERSIONS) {
      const root = version === "current" ? projectRoot : checkOutVersion(version);
      bundles[version] = await bundleForNode(join(root, "src/client/index.ts"), cleanup);
    }
    const options = { isSecure: true, listenPort: (port) => links.add(port) };
    cluster = await lab.start((folder) => balsaCluster(EXECUTABLE, folder, options));
    const ports = cluster.nodes.map(({ url }) => portOf(url));
    balancers.HAProxy = cleanup.use(await startHaproxy(cluster.folder, ports));
    balancers.nginx = cleanup.use(await startTlsNginx(cluster.folder, ports));
    balancers.Service = cleanup.use(await startService(cluster.folder, ports));
  }, 3 * WAIT_MS);
  afterAll(() => lab[Symbol.asyncDispose]());

  test.each(Object.entries(FAULTS))(
    "%s",
    async (_, fault) => {
      const { faultMs, results } = await runFault(fault);
      console.table(results);
      const boundMs = Math.min(faultMs, RECOVERY_MS_MAX) + TRY_TIMEOUT_MS_DEFAULT + BACKOFF_MS_MAX;
      for (const {
        afterRepairMs,
        locksLost,
        registrationsLost,
        route,
        runtime,
        version,
      } of results) {
        if (version !== "current" || route === CONTROL) continue;
        expect(afterRepairMs, `${runtime}, ${route}`).toBeLessThan(boundMs);
        expect([locksLost, registrationsLost], `${runtime}, ${route}`).toEqual([0, 0]);
      }
      const controls = results.filter(({ route }) => route === CONTROL);
      if (controls.length > 0) expect(controls.some(({ locksLost }) => locksLost > 0)).toBe(true);
    },
    3 * WAIT_MS,
  );
});
