/** Runs on Node and Bun. Prints which connections carry renewals when responses are late. */
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { TLSSocket } from "node:tls";

const [bundle, certificates] = process.argv.slice(2);
const { createClient } = await import(bundle);
const credentials = JSON.parse(certificates);
const BODY = JSON.stringify({ lease: "1", ttl_ms: 10_000, remaining_ms: 10_000, revision: 1 });
const HEAD = `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: ${BODY.length}`;
const SETTLE_MS = 500;

async function until(condition) {
  while (!condition()) await sleep(5);
}

/**
 * Starts endpoints that respond only on request, and never keep the process alive. In a crowd, new
 * connections get no handshake. A renewal times out when the test aborts it.
 */
async function setUp(endpointCount, tls = credentials) {
  const state = { isCrowded: false, links: [], requests: [] };
  const accept = (plain) => {
    const link = { number: state.links.length, isClosed: false };
    state.links.push(link);
    plain.unref().on("error", () => {});
    if (state.isCrowded) return;
    const socket = tls ? new TLSSocket(plain, { ...tls, isServer: true }).unref() : plain;
    link.respond = () => {
      socket.write(`${HEAD}\r\n\r\n${BODY}`);
      return sleep(SETTLE_MS);
    };
    const onClosed = () => Object.assign(link, { isClosed: true });
    socket.on("error", onClosed).on("close", onClosed);
    socket.on("data", (bytes) => bytes.includes("HTTP/1.1") && state.requests.push(link));
  };
  const server = createServer(accept).unref();
  await once(server.listen(0, "127.0.0.1"), "listening");
  // Nothing listens at the other endpoints, so every retry returns to the first.
  const others = [];
  while (others.length < endpointCount - 1) {
    const unused = createServer();
    await once(unused.listen(0, "127.0.0.1"), "listening");
    others.push(unused.address().port);
    unused.close();
  }
  const endpoints = [server.address().port, ...others].map((port) => `127.0.0.1:${port}`);
  const client = createClient({ endpoints, timeoutMs: 120_000, tryTimeoutMs: 60_000, ...tls });
  /** Resolves once the endpoint has seen the renewal, or in a crowd its connection. */
  const renew = async () => {
    const aborter = new AbortController();
    const [links, requests] = [state.links.length, state.requests.length];
    const call = client.leases.renew("1", { signal: aborter.signal }).catch(() => {});
    const hasArrived = () => state.isCrowded && state.links.length > links;
    await until(() => state.requests.length > requests || hasArrived());
    const link = state.requests[requests] ?? state.links.at(-1);
    const giveUp = async () => {
      aborter.abort();
      await call;
      return link;
    };
    return { giveUp, link };
  };
  const timeOut = async () => (await renew()).giveUp();
  /** Returns the connection of each renewal, all of which get their response late. */
  const renewLate = async (count) => {
    const numbers = [];
    while (numbers.length < count) {
      const link = await timeOut();
      numbers.push(link.number);
      await link.respond();
    }
    return numbers;
  };
  return { renew, renewLate, state, timeOut };
}

const checks = {
  withTls: async () => (await setUp(3)).renewLate(3),
  withoutTls: async () => (await setUp(3, null)).renewLate(3),
  singleEndpoint: async () => (await setUp(1)).renewLate(3),
  async afterTimelyResponse() {
    const { renew, renewLate } = await setUp(3);
    await renewLate(1);
    await (await renew()).link.respond();
    return renewLate(2);
  },
  /** The late response arrives while a retry waits for a handshake. */
  async inCrowd() {
    const { renew, renewLate, state, timeOut } = await setUp(3);
    const first = await timeOut();
    state.isCrowded = true;
    const retry = await renew();
    await first.respond();
    await retry.giveUp();
    state.isCrowded = false;
    return renewLate(3);
  },
  /** The process must exit although the connection of this check still waits. */
  async frozenNode() {
    const { state, timeOut } = await setUp(3);
    for (let count = 0; count < 4; count++) await timeOut();
    await until(() => state.links.slice(1).every(({ isClosed }) => isClosed));
    return state.links.map(({ isClosed }) => isClosed);
  },
};

const { frozenNode, ...others } = checks;
const results = await Promise.all(
  Object.entries(others).map(async ([name, check]) => [name, await check()]),
);
results.push(["frozenNode", await frozenNode()]);
setTimeout(() => console.error("a connection keeps the process alive"), 8_000).unref();
console.log(JSON.stringify(Object.fromEntries(results)));
