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
import { startHaproxy, startTlsNginx } from "../harness/balancers";
import { eventually, pause } from "../harness/deadline";
import { checkOutVersion } from "../harness/earlier-version";
import { EXECUTABLE } from "../harness/executable";

const VERSIONS = ["current", ...(process.env.BALSA_COMPARED_CLIENTS?.split(",") ?? [])];
const RUNTIMES = { Node: "node", Bun: process.execPath };
const CLIENTS = VERSIONS.flatMap((version) =>
  Object.keys(RUNTIMES).map((runtime) => ({ runtime, version })),
);
const PROXIES = ["HAProxy", "nginx"];
const WARM_UP_MS = 2000;
const WAIT_MS = 90_000;

const lab = new Lab(0, true, console.log);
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

const FAULTS = {
  // A balancer keeps a frozen node in its rotation, so every attempt of a renewal can reach it.
  "a follower freezes": {
    inject: ({ follower }) => freeze([follower.daemon], 12_000),
    mayLoseLeases: PROXIES,
  },
  "the leader freezes": {
    inject: ({ leader }) => freeze([leader.daemon], 12_000),
    mayLoseLeases: PROXIES,
  },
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

function startClient({ runtime, version }, ports, ttlMs) {
  const options = { endpoints: ports.map((port) => `127.0.0.1:${port}`), ...clientTlsOf("app") };
  const settings = { bundle: bundles[version], name: `client${clientCount++}`, options, ttlMs };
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

const allReport = (clients, event, sinceMs = 0) =>
  eventually(`all clients to report "${event}"`, WAIT_MS, () =>
    clients.every(({ timesOf }) => timesOf(event, sinceMs).length > 0) ? true : null,
  );

function summarize({ route, runtime, timesOf, version }, faultAtMs, repairAtMs) {
  const servedAtMs = [faultAtMs, ...timesOf("served", faultAtMs)];
  return {
    route,
    runtime,
    version,
    longestGapMs: Math.max(...servedAtMs.slice(1).map((atMs, index) => atMs - servedAtMs[index])),
    afterRepairMs: timesOf("served", repairAtMs)[0] - repairAtMs,
    lost: ["registration", "lock"].filter((kind) => timesOf(`${kind} lost`).length > 0).join(),
  };
}

async function runFault({ hasRelays, inject, routes = ["direct", ...PROXIES], ttlMs = 10_000 }) {
  using cleanup = new DisposableStack();
  await cluster.waitUntilWritable();
  const nodes = await cluster.withLeaderAt(1);
  const [follower, leader] = nodes;
  const relays = [];
  const throughRelay = (port) => {
    relays.push(cleanup.use(new Relay(port)));
    return relays.at(-1).port;
  };
  const clients = routes.flatMap((route) =>
    CLIENTS.map((kind, index) => {
      const ports =
        route === "direct" ? nodes.map(({ url }) => portOf(url)) : [balancers[route].ports[index]];
      const client = startClient(kind, hasRelays ? ports.map(throughRelay) : ports, ttlMs);
      return { ...kind, ...cleanup.use(client), route };
    }),
  );
  await allReport(clients, "served");
  await pause(WARM_UP_MS);
  // The fault begins shortly before the first renewals, which leaves them the least time.
  for (const client of clients) client.takeLeases();
  await Promise.all([allReport(clients, "locked"), pause(0.3 * ttlMs)]);
  const faultAtMs = Date.now();
  await inject({ follower, leader, relays });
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
    cluster = await lab.start((folder) => balsaCluster(EXECUTABLE, folder, { isSecure: true }));
    const ports = cluster.nodes.map(({ url }) => portOf(url));
    balancers.HAProxy = cleanup.use(await startHaproxy(cluster.folder, ports, CLIENTS.length));
    balancers.nginx = cleanup.use(await startTlsNginx(cluster.folder, ports, CLIENTS.length));
  }, 3 * WAIT_MS);
  afterAll(() => lab[Symbol.asyncDispose]());

  test.each(Object.entries(FAULTS))(
    "%s",
    async (_, fault) => {
      const { faultMs, results } = await runFault(fault);
      console.table(results);
      const boundMs = faultMs + TRY_TIMEOUT_MS_DEFAULT + BACKOFF_MS_MAX;
      for (const { afterRepairMs, lost, route, runtime, version } of results) {
        if (version !== "current") continue;
        expect(afterRepairMs, `${runtime}, ${route}`).toBeLessThan(boundMs);
        if (!fault.mayLoseLeases?.includes(route)) expect(lost, `${runtime}, ${route}`).toBe("");
      }
    },
    3 * WAIT_MS,
  );
});
