/** The benchmark's imitation sends the requests of the real client, on the same connections. */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { TLSSocket } from "node:tls";
import { type Driver, Fleet } from "../../bench/fleet/fleet";
import { createClient } from "../../src/client";
import { serve } from "../api/rest/test-server";
import { projectRoot } from "../architecture/source";
import { credentialsOf } from "../support/certificates";
import { hasPrograms } from "../support/requirements";
import { until } from "../support/until";

const WAIT_MS = 60_000;
const BREAKS_MAX = 10;
const tls = credentialsOf({ hosts: ["127.0.0.1"] });

/** An endpoint that ends TLS, and records each request with the number of its connection. */
class Recorder implements Disposable {
  readonly requests = [];
  readonly sockets = [];
  /** New connections are closed while this is set. */
  isRefusing = false;
  /** Resolves when the response to a renewal may be sent. */
  renewalGate = Promise.resolve();
  readonly server = createServer((plain) => this.forward(plain)).listen(0, "127.0.0.1");

  constructor(private readonly nodePort: number) {}

  private forward(plain): void {
    if (this.isRefusing) return void plain.destroy();
    const client = new TLSSocket(plain, { ...tls, isServer: true });
    const connection = this.sockets.push(client) - 1;
    const node = connect(this.nodePort, "127.0.0.1");
    node.pipe(client);
    client.on("data", (bytes) => {
      const [, route] = /^([A-Z]+ \/v1\/[a-z]+)/.exec(`${bytes}`) ?? [];
      if (route) this.requests.push({ connection, route, prefixes: [] });
      const prefixes = `${bytes}`.matchAll(/prefix(?:=|es":\[")([a-z]+)/g);
      this.requests.at(-1).prefixes.push(...Array.from(prefixes, ([, prefix]) => prefix));
      if (route === "PUT /v1/leases") void this.renewalGate.then(() => node.write(bytes));
      else node.write(bytes);
    });
    const close = () => [client, node].map((socket) => socket.destroy());
    for (const socket of [client, node]) socket.on("error", close).on("close", close);
  }

  get renewals() {
    return this.requests.filter(({ route }) => route === "PUT /v1/leases");
  }

  get streams() {
    return this.requests.filter(({ route }) => /watch|streams/.test(route));
  }

  [Symbol.dispose](): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }
}

/** Takes one instance through a slow renewal and a break, and returns what it sends. */
async function record(driver: Driver) {
  const { url } = serve();
  using cleanup = new DisposableStack();
  const recorders = [0, 1, 2].map(() => cleanup.use(new Recorder(Number(new URL(url).port))));
  await Promise.all(recorders.map(({ server }) => once(server, "listening")));
  const operator = createClient({ endpoints: [url], timeoutMs: WAIT_MS });
  await using fleet = new Fleet({
    groups: [{ driver, count: 1 }],
    ports: recorders.map(({ server }) => server.address().port),
    isShuffled: false,
    arrivalMs: 0,
    tls,
    set: (key, value) => operator.set(key, value),
  });
  const [first, second, third] = recorders;
  const listStreams = async () => {
    // Only an open stream can deliver changes that follow the listing of the keys.
    await fleet.waitUntilServed(WAIT_MS);
    await Promise.all([fleet.changeConfig(), fleet.changeServices()]);
    await fleet.waitUntilServed(WAIT_MS);
    return recorders.map(({ streams }) =>
      streams.map(({ prefixes, route }) => `${route} ${prefixes.toSorted()}`),
    );
  };
  await fleet.start();
  const atStart = await listStreams();

  // The response waits until the client has given up and renewed elsewhere.
  const { promise, resolve } = Promise.withResolvers();
  first.renewalGate = promise;
  await until(() => second.renewals.length > 0, { timeoutMs: WAIT_MS });
  resolve();
  const slow = first.renewals.at(-1);
  await until(() => second.renewals.length > 1, { timeoutMs: WAIT_MS });
  third.isRefusing = true;
  second[Symbol.dispose]();
  await until(() => first.renewals.at(-1) !== slow, { timeoutMs: WAIT_MS });
  const reusesConnection = first.renewals.at(-1).connection === slow.connection;

  // The watches find the second endpoint closed, and move on to the third.
  third.isRefusing = false;
  first.isRefusing = true;
  let afterBreak = [];
  // The random pause can end before the second break is noticed, so the test breaks them again.
  for (let breaks = 0; breaks < BREAKS_MAX && afterBreak.length !== 1; breaks++) {
    const before = third.streams.length;
    for (const socket of [...first.sockets, ...third.sockets]) socket.destroy();
    afterBreak = (await listStreams())[2].slice(before);
  }
  return { atStart, reusesConnection, afterBreak };
}

test.skipIf(!hasPrograms({ node: "nodejs" }))(
  "the imitation and the client on Node keep a slow renewal's connection, and reopen together",
  async () => {
    const drivers: Driver[] = ["http", { clientRoot: projectRoot, isOnNode: true }];
    const [imitated, real] = await Promise.all(drivers.map(record));
    expect(imitated).toEqual(real);
    expect(real).toEqual({
      atStart: [["GET /v1/watch config", "POST /v1/streams services"], [], []],
      reusesConnection: true,
      afterBreak: ["POST /v1/streams config,services"],
    });
  },
  4 * WAIT_MS,
);
