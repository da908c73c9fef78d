/** Runs on Node and Bun. Prints how the client uses its TLS connections behind faulty relays. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const [bundle, nodePort, certificates] = process.argv.slice(2);
const { createClient } = await import(bundle);
/** Longer than the time for which ordinary connections are kept. */
const LONG_IDLE_MS = 4_500;

/** `holdMs` gives the delay of each new connection. Only the client keeps the process alive. */
async function behindRelays(count, holdMs = () => 0, options = {}) {
  const links = [];
  const accept = (socket) => {
    const link = { socket: socket.unref().on("error", () => {}) };
    const open = () => {
      link.node = connect(Number(nodePort), "127.0.0.1").unref();
      link.node.on("error", () => socket.destroy());
      socket.pipe(link.node).pipe(socket);
    };
    setTimeout(open, holdMs(links.push(link))).unref();
  };
  const endpoints = [];
  while (endpoints.length < count) {
    const server = createServer(accept).unref();
    await once(server.listen(0, "127.0.0.1"), "listening");
    endpoints.push(`127.0.0.1:${server.address().port}`);
  }
  const settings = { endpoints, timeoutMs: 60_000, ...JSON.parse(certificates), ...options };
  return { client: createClient(settings), links };
}

async function registerAndMirror(name, ...relays) {
  const { client, links } = await behindRelays(...relays);
  const registration = await client.register(`${name}/a`, "up", { ttlMs: 120_000 });
  const mirror = await client.mirror(`${name}/`);
  const value = mirror.get("a");
  await mirror.close();
  await registration.end();
  return links.length <= 16 ? value : `${links.length} connections`;
}

/** Leaves eight idle connections, which the relay then breaks. Each would cost an attempt. */
async function afterIdleTime(breakLink, options = { tryTimeoutMs: 10_000 }) {
  const { client, links } = await behindRelays(1, undefined, options);
  const grants = Array.from({ length: 8 }, () => client.leases.grant(120_000));
  const [{ lease }] = await Promise.all(grants);
  await sleep(LONG_IDLE_MS);
  let deadAttempts = 0;
  for (const { socket } of links) {
    // A TLS alert that closes the connection is shorter than any request.
    const count = (bytes) => bytes.length > 100 && deadAttempts++;
    breakLink(socket.unpipe().on("data", count).resume());
  }
  return { lease, leases: client.leases, deadAttempts: () => deadAttempts };
}

const STUCK_MS = 600_000;
const ONE_ATTEMPT = { tryTimeoutMs: 60_000 };
const drop = () => {};

const checks = {
  slowHandshakes: () => registerAndMirror("slow", 3, () => 3_000),
  slowBalancer: () => registerAndMirror("balancer", 1, () => 3_000),
  stuckHandshakes: () => registerAndMirror("stuck", 1, (number) => (number <= 2 ? STUCK_MS : 0)),
  async endedAttempt() {
    const { client, links } = await behindRelays(1, () => 1_500, ONE_ATTEMPT);
    const direct = (await behindRelays(1)).client;
    const { lease } = await direct.leases.grant(120_000);
    const aborter = new AbortController();
    const revoked = client.leases.revoke(lease, { signal: aborter.signal }).catch(drop);
    while (!links[0]?.socket.readableLength) await sleep(1);
    aborter.abort();
    await revoked;
    await sleep(1_500 + LONG_IDLE_MS);
    await client.leases.renew(lease);
    return { connections: links.length };
  },
  async renewalBesideWatch() {
    const { client, links } = await behindRelays(1, undefined, { tryTimeoutMs: 30_000 });
    const { lease } = await client.leases.grant(120_000);
    const mirror = await client.mirror("none/");
    await sleep(LONG_IDLE_MS);
    const before = links.length;
    await client.leases.renew(lease);
    await mirror.close();
    return { newConnections: links.length - before };
  },
  async lastLease() {
    const { client, links } = await behindRelays(1, undefined, { tryTimeoutMs: 30_000 });
    const lease = await client.lease({ ttlMs: 120_000 });
    const [{ socket }] = links.slice(-1);
    await client.lock("last-lease", drop, { ttlMs: 120_000 });
    await sleep(LONG_IDLE_MS);
    const isKeptBefore = !socket.readableEnded;
    await lease.end();
    for (let ms = 0; ms < 30_000 && !socket.readableEnded; ms += 100) await sleep(100);
    return { isKeptBefore, isKeptAfter: !socket.readableEnded };
  },
  /** A health check would take the connection that the shared stream waits for. */
  async probesDuringHandshake() {
    const { client } = await behindRelays(1, () => STUCK_MS, { tryTimeoutMs: 500 });
    // After this, a client on Bun avoids `fetch` too.
    await client.get("none", { timeoutMs: 500 }).catch(drop);
    let probes = 0;
    client.shared.calls.senders.attempts.probe = async () => void probes++;
    const watch = () => client.watch({ key: "none", timeoutMs: 2_000 }).next();
    await Promise.allSettled([watch(), watch()]);
    return probes;
  },
  async renewalAfterClose() {
    const { deadAttempts, lease, leases } = await afterIdleTime((socket) => socket.destroy());
    await leases.renew(lease);
    return deadAttempts();
  },
  async renewalAfterDrop() {
    const { deadAttempts, lease, leases } = await afterIdleTime(drop);
    await leases.renew(lease);
    return deadAttempts();
  },
  async onlyAttemptAfterDrop() {
    const { deadAttempts, lease, leases } = await afterIdleTime(drop, ONE_ATTEMPT);
    await leases.renew(lease);
    return deadAttempts();
  },
  async grantAfterDrop() {
    const { deadAttempts, leases } = await afterIdleTime(drop);
    await leases.grant(2_000);
    return deadAttempts();
  },
};

const results = await Promise.all(
  Object.entries(checks).map(async ([name, check]) => [name, await check()]),
);

// The process must exit although this call leaves a spare.
const { client, links } = await behindRelays(1, () => STUCK_MS);
await client.leases.grant(2_000, { timeoutMs: 1_000 }).catch(drop);
setTimeout(() => console.error(`${links.length} spares keep the process alive`), 15_000).unref();
console.log(JSON.stringify(Object.fromEntries(results)));
