/**
 * Measures the CPU cost and latency of watches and leases on three nodes. Run it on an idle
 * machine: `npm run bench:coordination [-- --rounds 7]`.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { createClient, type Lease } from "../src/client";
import { eventually } from "../test/cluster/harness/deadline";
import { freePort } from "../test/cluster/harness/ports";
import { Lab, resolveRunSettings } from "./lab";
import { setsOfNewKeys } from "./load/load";
import { pairedRatio } from "./paired-ratio";
import type { HttpCluster } from "./peers/http-cluster";
import { readTotalUsage } from "./peers/usage";
import { median, quantile } from "./statistics";

/** Number of changes whose notification latency is measured, one at a time. */
const CHANGES = 300;
const REST_MS = 20;

const WATCH_STREAMS = 100;
const KEYS_A_STREAM = 100;

const LEASES = 10_000;
const LEASE_TTL_MS = 30_000;
/** The client's renewal interval. */
const RENEWED_EVERY_MS = LEASE_TTL_MS / 3;

/** Numbers of client programs that hold the leases: one lease each, or many. */
const PROGRAMS = [LEASES, 10];
/** Concurrency for opening connections and sending requests. */
const CONCURRENCY = 100;

/** How long a bare server may take to start. */
const READY_MS = 60_000;

const DEAD_LEASES = 50;
const SHORT_TTL_MS = 2_000;

const { values: flags } = parseArgs({ options: { rounds: { type: "string", default: "7" } } });
const rounds = Number(flags.rounds);
const print = (line: string) => console.log(line);
const lab = new Lab(resolveRunSettings({ isQuick: false, rounds, seconds: null }), print);

const connectClient = (url: string) => createClient({ endpoints: [url] });
const formatMs = (ms: number | undefined) => `${(ms ?? Number.NaN).toFixed(2)} ms`;

/** Measures the time from a set's response on the leader to its watch event on another node. */
async function timeChanges(cluster: HttpCluster): Promise<void> {
  const leader = await cluster.leader();
  const follower = connectClient(cluster.pickFollower(leader).url);
  const writer = connectClient(leader.url);
  const notifiedAtMs = new Map<number, number>();
  const controller = new AbortController();
  const started = Promise.withResolvers<void>();
  const watching = (async () => {
    const options = { prefix: "timed/", progress: true, signal: controller.signal };
    for await (const { revision } of follower.watch(options)) {
      notifiedAtMs.set(revision, performance.now());
      started.resolve();
    }
  })();
  await started.promise;
  const respondedAtMs = new Map<number, number>();
  for (let at = 0; at < CHANGES; at++) {
    const { revision } = await writer.set("timed/key", at);
    respondedAtMs.set(revision, performance.now());
    await Bun.sleep(REST_MS);
  }
  controller.abort();
  await watching;
  const delays = [...respondedAtMs].flatMap(([revision, respondedMs]) => {
    const notifiedMs = notifiedAtMs.get(revision);
    return notifiedMs === undefined ? [] : [notifiedMs - respondedMs];
  });
  if (delays.length < CHANGES) throw new Error("changes are missing");
  const [p50, p99] = [0.5, 0.99].map((part) => formatMs(quantile(delays, part)));
  print(`a change reaches a watcher on another node ${p50} after its response, p99 ${p99}`);
}

/** Compares the CPU cost of sets with and without many watches on other keys. */
async function measureWatchCost(cluster: HttpCluster): Promise<void> {
  const load = { ...setsOfNewKeys, seconds: lab.settings.seconds };
  await lab.drive(cluster, { ...load, seconds: lab.settings.warmUpSeconds }, "warm-up");
  const cpuPerSet = { alone: [] as number[], watched: [] as number[] };
  for (let round = 0; round < rounds; round++) {
    const order = ["alone", "watched"] as const;
    for (const side of round % 2 === 0 ? order : order.toReversed()) {
      const close = side === "watched" ? await openWatches(cluster) : () => {};
      const { cpuSeconds, requests } = await lab.drive(cluster, load, side);
      cpuPerSet[side].push(cpuSeconds / requests);
      close();
    }
  }
  const { high, low, ratio } = pairedRatio(cpuPerSet.watched, cpuPerSet.alone);
  const count = WATCH_STREAMS * KEYS_A_STREAM;
  const interval = `${low.toFixed(2)} to ${high.toFixed(2)}`;
  print(`${count} watches: a set takes ${ratio.toFixed(2)} of the CPU without (95 %: ${interval})`);
}

async function openWatches({ nodes }: HttpCluster): Promise<() => void> {
  const controller = new AbortController();
  const streams = Array.from({ length: WATCH_STREAMS }, async (_, stream) => {
    const query = Array.from({ length: KEYS_A_STREAM }, (__, key) => `key=other/${stream}/${key}`);
    const url = `${nodes[stream % nodes.length]?.url}/v1/watch?${query.join("&")}`;
    const response = await fetch(url, { signal: controller.signal });
    if (response.status !== 200) throw new Error(`${response.status} ${await response.text()}`);
    void response.body?.pipeTo(new WritableStream()).catch(() => {});
  });
  await Promise.all(streams);
  return () => controller.abort();
}

/** The servers that hold the leases. */
interface LeaseServers {
  readonly nodes: readonly { readonly url: string }[];
  usage(): { readonly cpuSeconds: number };
}

/** Measures the CPU that all nodes use for lease renewals. */
async function measureLeaseCost(
  cluster: LeaseServers,
  { counts, description }: { readonly counts: readonly number[]; readonly description: string },
): Promise<void> {
  const idle = await cpuPerSecond(cluster, () => Bun.sleep(RENEWED_EVERY_MS));
  for (const programs of counts) {
    const keep = programs === LEASES ? keepOneLeasePerClient : keepLeasesBatched;
    const end = await keep(cluster, programs);
    await Bun.sleep(RENEWED_EVERY_MS);
    const renewing = await cpuPerSecond(cluster, () => Bun.sleep(2 * RENEWED_EVERY_MS));
    await end();
    const percent = (100 * (renewing - idle)).toFixed(1);
    const what = `${LEASES} leases of ${LEASE_TTL_MS / 1_000} s, kept by ${programs} programs`;
    print(`${what}: ${percent} % of a core on all ${description} together`);
  }
}

/** Measures the same renewals against servers that only return a constant. */
async function measureFloorCost({ nodes }: HttpCluster): Promise<void> {
  const program = join(import.meta.dir, "floor/leases.ts");
  const servers = nodes.map(() => {
    const port = freePort();
    const { pid } = Bun.spawn([process.execPath, program, `${port}`]);
    return { pid, url: `http://127.0.0.1:${port}` };
  });
  const isReady = ({ url }: { readonly url: string }) => fetch(url).then(({ ok }) => ok || null);
  try {
    for (const server of servers) {
      await eventually("a bare server", READY_MS, () => isReady(server).catch(() => null));
    }
    const usage = () => readTotalUsage(servers.map(({ pid }) => pid));
    await measureLeaseCost(
      { nodes: servers, usage },
      { counts: [LEASES], description: "bare servers" },
    );
  } finally {
    for (const { pid } of servers) process.kill(pid);
  }
}

/** Divides the leases evenly among clients. Returns a cleanup function. */
async function keepLeasesBatched(
  { nodes }: LeaseServers,
  programs: number,
): Promise<() => Promise<void>> {
  const clients = Array.from({ length: programs }, (_, at) =>
    connectClient(nodes[at % nodes.length]?.url ?? ""),
  );
  const leases: Lease[] = [];
  await forEachLease(async (at) => {
    const lease = await clients[at % programs]?.lease({ ttlMs: LEASE_TTL_MS });
    if (lease !== undefined) leases.push(lease);
  });
  return async () => {
    const lost = leases.filter(({ signal }) => signal.aborted).length;
    if (lost > 0) lab.reportFailure(`${lost} leases were lost`);
    await forEachLease(async (at) => leases[at]?.end());
  };
}

/**
 * Simulates one program per lease, each with its own connection that replays the client's requests.
 * That many real client processes would not fit on the machine.
 */
async function keepOneLeasePerClient({ nodes }: LeaseServers): Promise<() => Promise<void>> {
  const kept: { renew(): void; end(): Promise<void> }[] = [];
  let refused = 0;
  let lost = 0;
  const startMs = performance.now();
  let sent = 0;
  // Spread renewals evenly, as independent programs would. Start with the first lease, because
  // granting all of them can take longer than the TTL.
  const timer = setInterval(() => {
    const due = ((performance.now() - startMs) / RENEWED_EVERY_MS) * LEASES;
    while (sent < due) kept[sent++ % LEASES]?.renew();
  }, 1);
  await forEachLease(async (at) => {
    const { host, hostname, origin, port } = new URL(nodes[at % nodes.length]?.url ?? "");
    const client = connectClient(origin);
    const { lease } = await client.leases.grant(LEASE_TTL_MS);
    const socket = await Bun.connect({
      hostname,
      port: Number(port),
      socket: {
        data: (_, response) => {
          if (!response.toString().startsWith("HTTP/1.1 200")) refused++;
        },
      },
    });
    const head = [
      `PUT /v1/leases/${lease}?timeout=1800ms HTTP/1.1`,
      ...[`host: ${host}`, "connection: keep-alive", "accept: */*", "user-agent: Bun/1.4.5"],
      "accept-encoding: gzip, deflate, br, zstd",
    ].join("\r\n");
    kept[at] = {
      renew: () => void socket.write(`${head}\r\n\r\n`),
      async end() {
        socket.end();
        await client.leases.revoke(lease).catch(() => lost++);
      },
    };
    // Send a request now, because nodes close idle connections.
    kept[at]?.renew();
  });
  return async () => {
    clearInterval(timer);
    if (refused > 0) lab.reportFailure(`${refused} renewals were refused`);
    await forEachLease(async (at) => kept[at]?.end());
    // Nodes with a low `ulimit -n` close some connections.
    if (lost > 0) lab.reportFailure(`${lost} leases were lost`);
  };
}

async function forEachLease(work: (at: number) => Promise<void>): Promise<void> {
  let next = 0;
  const run = async () => {
    while (next < LEASES) await work(next++);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, run));
}

async function cpuPerSecond(
  cluster: Pick<LeaseServers, "usage">,
  work: () => Promise<void>,
): Promise<number> {
  const [startMs, before] = [performance.now(), cluster.usage().cpuSeconds];
  await work();
  const seconds = (performance.now() - startMs) / 1_000;
  return (cluster.usage().cpuSeconds - before) / seconds;
}

/** Measures how long after its TTL an unrenewed lease's key is deleted. */
async function measureExpiryDelay(cluster: HttpCluster): Promise<void> {
  const [node] = cluster.nodes;
  const client = connectClient(node?.url ?? "");
  const dueAtMs = new Map<string, number>();
  const lateMs: number[] = [];
  const watch = client.watch({ prefix: "dead/", progress: true });
  await watch.next();
  for (let at = 0; at < DEAD_LEASES; at++) {
    const sentMs = performance.now();
    const { lease, ttl_ms } = await client.leases.grant(SHORT_TTL_MS);
    dueAtMs.set(`dead/${at}`, sentMs + ttl_ms);
    await client.set(`dead/${at}`, "", { lease });
  }
  for await (const { events } of watch) {
    for (const { key, type } of events) {
      if (type === "delete") lateMs.push(performance.now() - (dueAtMs.get(key) ?? Number.NaN));
    }
    if (lateMs.length === DEAD_LEASES) break;
  }
  const [least, most] = [Math.min(...lateMs), Math.max(...lateMs)].map(formatMs);
  print(
    `a lease that is not renewed expires ${formatMs(median(lateMs))} late (${least} to ${most})`,
  );
}

await lab.withCluster("balsa", {}, async (cluster) => {
  await Bun.sleep(3_000);
  await timeChanges(cluster);
  await measureExpiryDelay(cluster);
  await measureLeaseCost(cluster, { counts: PROGRAMS, description: "nodes" });
  await measureFloorCost(cluster);
  await measureWatchCost(cluster);
});
lab.close();
for (const failure of lab.failures) print(failure);
process.exit(lab.failures.length > 0 ? 1 : 0);
