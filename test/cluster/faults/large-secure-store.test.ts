/** A large store with TLS and accounts, and default flags otherwise, under real clients. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, createClient } from "../../../src/client";
import { credentialsOf } from "../../support/certificates";
import { bulkKey } from "../harness/bulk";
import { pause } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import { sized } from "../harness/size";

const KEYS = sized(20_000, 1_000_000);
const CLIENTS = sized(12, 200);
const VALUE = "v".repeat(256);
const WRITES_IN_FLIGHT = 1000;
const WRITE_PAUSE_MS = 1000;
/** The default of a registration. */
const TTL_MS = 10_000;
const RIGHTS = { read: ["services/", "written/"], write: ["services/", "written/"] };

/** Starts the nodes, and returns the client options for each authentication method. */
async function startSecurely(nodes: NamedNodes) {
  const own = credentialsOf({ name: "node", hosts: ["127.0.0.1", "a", "b", "c"] });
  const files = {
    "tls-cert": own.cert,
    "tls-key": own.key,
    "tls-client-ca": own.ca,
    "peer-tls-ca": own.ca,
  };
  for (const [flag, text] of Object.entries(files)) writeFileSync(join(nodes.folder, flag), text);
  nodes.flagsOf = () =>
    Object.keys(files).flatMap((flag) => [`--${flag}`, join(nodes.folder, flag)]);
  const tls = credentialsOf({ name: "certificate", isServer: false });
  nodes.clientOptions = tls;
  nodes.start("abc");
  await nodes.settled("abc");
  const { administrator } = await nodes.client("abc").accounts.enable();
  nodes.clientOptions = { ...tls, token: administrator.token, timeoutMs: 60_000 };
  // A node needs it to replace its former self.
  nodes.variables = [`BALSA_TOKEN=${administrator.token}`];
  const { accounts } = nodes.client("abc");
  const { token } = await accounts.add({ name: "token", ...RIGHTS });
  await accounts.add({ name: "password", password: "a long password", ...RIGHTS });
  await accounts.add({ name: "certificate", certificate: true, ...RIGHTS });
  return [tls, { ...tls, token }, { ...tls, token: "password:a long password" }];
}

/** Each key is a write of its own, so that a restart has a log to replay. */
async function fill(client: Client): Promise<void> {
  let next = 0;
  const write = async () => {
    while (next < KEYS) await client.set(bulkKey(next++), VALUE);
  };
  await Promise.all(Array.from({ length: WRITES_IN_FLIGHT }, write));
}

/** Registers an instance, which writes new keys until it is disposed of. */
async function startInstance(client: Client, name: number, acknowledged: string[]) {
  const registration = await client.register(`services/${name}`, "up");
  let isOver = false;
  void (async () => {
    for (let count = 0; !isOver; count++) {
      const key = `written/${name}/${count}`;
      if (await client.set(key, count).then(Boolean, () => false)) acknowledged.push(key);
      await pause(WRITE_PAUSE_MS);
    }
  })();
  return () => {
    isOver = true;
    return registration.end();
  };
}

const EVENTS: Readonly<Record<string, (nodes: NamedNodes) => Promise<void>>> = {
  // This comes first, while the logs are still long.
  async "full restart"(nodes) {
    await Promise.all([..."abc"].map((name) => nodes.node(name).kill()));
    nodes.start("abc");
  },
  async "rolling restart"(nodes) {
    for (const name of "abc") {
      expect(await nodes.node(name).stop()).toBe(0);
      nodes.start(name, "abc");
      await nodes.ready(name);
    }
  },
  async "replaced node"(nodes) {
    await nodes.wipe("b");
    nodes.start("b", "abc");
  },
};

test(
  "restarts and a replaced node lose no acknowledged write and no registration's lease",
  () =>
    NamedNodes.run(async (nodes) => {
      const methods = await startSecurely(nodes);
      const list = (name: string, prefix: string) =>
        Array.fromAsync(nodes.client(name).list({ prefix }));
      await fill(nodes.client("abc"));
      const acknowledged: string[] = [];
      const stops: (() => Promise<void>)[] = [];
      await using cleanup = new AsyncDisposableStack();
      cleanup.defer(async () => void (await Promise.allSettled(stops.map((stop) => stop()))));
      for (let at = 0; at < CLIENTS; at++) {
        const endpoints = [..."abcab".slice(at % 3, (at % 3) + 3)].map((name) => nodes.urlOf(name));
        const client = createClient({ ...methods[Math.floor(at / 3) % 3], endpoints });
        stops.push(await startInstance(client, at, acknowledged));
      }
      // A registration that is restored after a loss has another lease and revision.
      const registered = await list("a", "services/");
      expect(registered).toHaveLength(CLIENTS);

      for (const [event, cause] of Object.entries(EVENTS)) {
        const startMs = performance.now();
        await cause(nodes);
        for (const name of "abc") await nodes.ready(name);
        await nodes.settled("abc");
        const { length } = acknowledged;
        console.log(`${event}: ${Math.round(performance.now() - startMs)} ms, ${length} writes`);
        // Missing renewals show only after a TTL.
        await pause(1.1 * TTL_MS);
        const written = [...acknowledged];
        expect(new Set(written.slice(length).map((key) => key.split("/")[1])).size).toBe(CLIENTS);
        for (const name of "abc") {
          expect(await list(name, "services/")).toEqual(registered);
          const stored = new Set((await list(name, "written/")).map(({ key }) => key));
          expect(written.filter((key) => !stored.has(key))).toEqual([]);
          expect(await nodes.client(name).count("bulk/")).toBe(KEYS);
          expect(nodes.node(name).log()).not.toMatch(/unknown account|wrong password/);
        }
      }
    }),
  900_000,
);
