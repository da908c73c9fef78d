/** Runs on Node. Prints what the bundled client does with a node and with misbehaving servers. */
import { executionAsyncId } from "node:async_hooks";
import { getEventListeners } from "node:events";
import { createServer } from "node:net";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";

const [bundle, endpoint] = process.argv.slice(2);
const { createClient } = await import(bundle);

const ITEM = '{"key":"a","value":"é","create_revision":1,"mod_revision":1,"version":1}';
const head = (status, ...lines) =>
  [`HTTP/1.1 ${status} Status`, "content-type: application/json", ...lines, "", ""].join("\r\n");
const FOUND = head(200, `content-length: ${Buffer.byteLength(ITEM)}`) + ITEM;
const PARTIAL = `${head(200, "content-length: 100")}{`;

const failureOf = (call) =>
  call.then(
    () => "no error",
    (error) => `${error.code} ${error.facts?.outcome}`,
  );

/** Neither the server nor its sockets keep the process alive, so only the client can. */
async function scripted(respond, options = {}) {
  const seen = { connections: 0, requests: [] };
  const server = createServer((socket) => {
    seen.connections += 1;
    socket.unref().on("error", () => {});
    socket.on("data", (data) => {
      seen.requests.push(data.toString());
      respond(socket);
    });
  });
  await new Promise((resolve) => server.unref().listen(0, "127.0.0.1", resolve));
  const endpoints = [`127.0.0.1:${server.address().port}`];
  return { client: createClient({ endpoints, ...options }), seen, server };
}

const checks = {
  async keepAlive() {
    const { client, seen } = await scripted((socket) => socket.write(FOUND), { token: "t" });
    for (let count = 0; count < 3; count++) await client.get("a");
    const { connections, requests } = seen;
    const names = requests[0].match(/^[\w-]+(?=:)/gm).map((name) => name.toLowerCase());
    return { connections, headers: names.sort(), value: (await client.get("a")).value };
  },
  async compressed() {
    const serving = async (coding, bytes, { type = "application/json", missing = 0 } = {}) => {
      const lines = [`content-encoding: ${coding}`, `content-length: ${bytes.length + missing}`];
      const start = head(200, "connection: close", ...lines).replace("application/json", type);
      const response = Buffer.concat([Buffer.from(start), bytes]);
      return (await scripted((socket) => socket.end(response), { timeoutMs: 2_000 })).client;
    };
    const values = [];
    const codings = { gzip: gzipSync, deflate: deflateSync, br: brotliCompressSync };
    for (const [coding, compress] of Object.entries(codings)) {
      values.push((await (await serving(coding, compress(ITEM))).get("a")).value);
    }
    const lines = [0, 1].map((at) => `{"position":${at},"status":200,"body":${ITEM}}\n`).join("");
    const batching = await serving("gzip", gzipSync(lines), { type: "application/x-ndjson" });
    const batch = await Promise.all([batching.get("a"), batching.get("a")]);
    const cutOff = await serving("gzip", gzipSync(ITEM).subarray(0, 20), { missing: 10 });
    return {
      values,
      batch: batch.map(({ value }) => value),
      corrupt: await failureOf((await serving("gzip", Buffer.from(ITEM))).set("a", 1)),
      cutOff: await failureOf(cutOff.members.remove(4)),
    };
  },
  /** Calls must leave no listener on the caller's signal, and chain no signal to it. */
  async sharedSignal() {
    const aborter = new AbortController();
    const { signal } = aborter;
    const any = AbortSignal.any;
    let chained = 0;
    AbortSignal.any = (sources) => {
      chained += Number(sources.includes(signal));
      return any.call(AbortSignal, sources);
    };
    const many = (call) => Promise.all(Array.from({ length: 12 }, (_, at) => call(`many/${at}`)));
    const client = createClient({ endpoints: [endpoint] });
    await many((key) => client.set(key, 1, { signal }));
    await many((prefix) => client.page({ prefix, signal }));
    await many(async (key) => (await client.mirror(key, { signal })).close());
    await many((key) => client.lock(key, () => {}, { signal }));
    await many(async (key) => (await client.register(key, 1, { signal })).end());
    await many((key) => failureOf(client.watch({ key, from: -1, signal }).next()));
    const listeners = getEventListeners(signal, "abort").length;
    const { client: failing } = await scripted((socket) => socket.destroy());
    setTimeout(() => aborter.abort(), 100);
    const errors = await many((key) => failing.get(key, { signal }).catch((error) => error));
    AbortSignal.any = any;
    return { listeners, chained, codes: [...new Set(errors.map(({ code }) => code))] };
  },
  async onceOnOwnConnection() {
    const { client, seen } = await scripted((socket) => socket.write(FOUND));
    await client.get("a");
    await failureOf(client.members.remove(4));
    return seen.connections;
  },
  async refused() {
    const { client, server } = await scripted(() => {}, { unreachableTimeoutMs: 1 });
    await new Promise((resolve) => server.close(resolve));
    return failureOf(client.set("a", 1));
  },
  async broken() {
    const scripts = [
      (socket) => socket.destroy(),
      (socket) => socket.end(PARTIAL),
      (socket) => socket.write(PARTIAL),
      () => {},
    ];
    const servers = await Promise.all(scripts.map((script) => scripted(script)));
    return Promise.all(
      servers.map(({ client }) => failureOf(client.set("a", 1, { timeoutMs: 250 }))),
    );
  },
  async otherServers() {
    const redirect = `${head(307, "location: /login", "content-length: 2")}{}`;
    const failures = [];
    for (const response of ["-ERR unknown command\r\n", redirect]) {
      const { client } = await scripted((socket) => socket.write(response));
      failures.push(await failureOf(client.set("a", 1)));
    }
    return failures;
  },
  async aborted() {
    const aborter = new AbortController();
    const { client } = await scripted(() => aborter.abort());
    return failureOf(client.set("a", 1, { signal: aborter.signal }));
  },
  async node() {
    const client = createClient({ endpoints: [endpoint] });
    const large = "é".repeat(200_000);
    const keys = ["large", "small", "it's ü"];
    const { revision } = await client.set(keys[2], Uint8Array.of(7));
    await Promise.all([client.set("large", large), client.set("small", 1), client.delete("none")]);
    const { signal } = new AbortController();
    const items = await Promise.all(keys.map((key) => client.get(key, { signal })));
    const changes = client.watch({ key: "small", from: revision });
    const { value } = await changes.next();
    await changes.return();
    const backup = await client.backup();
    await backup.stream.cancel();
    return {
      values: [items[0].value === large, items[1].value, [...items[2].value]],
      watched: value.events[0].value,
      invalidHeader: await failureOf(client.set("a", 1, { idempotencyKey: "a\nb" })),
    };
  },
  /** A promise has an ID only while hooks are enabled, which slows down the whole process. */
  async hasPromiseHooks() {
    const client = createClient({ endpoints: [endpoint] });
    const hanging = () => new Promise(() => {});
    await Promise.allSettled([
      client.update("hooks/a", () => client.transact((tx) => tx.count("hooks/"))),
      client.transact(() => Promise.reject(new Error("failed"))),
      client.transact(hanging, { timeoutMs: 50 }),
    ]);
    await new Promise((resolve) => setImmediate(resolve));
    return (await Promise.resolve().then(executionAsyncId)) !== 0;
  },
  /** Counts the requests that `fetch` sent, which only it marks with `sec-fetch-mode`. */
  async configuredAgent() {
    const { client, seen } = await scripted((socket) => socket.write(FOUND));
    const viaFetch = async () => {
      await client.get("a");
      return seen.requests.filter((request) => request.includes("sec-fetch-mode")).length;
    };
    // Node installs its default agent when a part of `fetch` is first used.
    new Headers();
    const name = [2, 1]
      .map((version) => Symbol.for(`undici.globalDispatcher.${version}`))
      .find((symbol) => symbol in globalThis);
    const standard = globalThis[name];
    const byDefault = await viaFetch();
    globalThis[name] = new standard.constructor({ connect: { servername: "balsa" } });
    const withConnect = await viaFetch();
    const dispatch = (...args) => standard.dispatch(...args);
    globalThis[name] = new Proxy(standard, {
      get: (target, key) => (key === "dispatch" ? dispatch : target[key]),
    });
    const composed = await viaFetch();
    globalThis[name] = new (class RetryAgent {
      dispatch(...args) {
        return dispatch(...args);
      }
    })();
    const wrapped = await viaFetch();
    globalThis[name] = new standard.constructor({ factory: () => new standard.constructor() });
    const withFactory = await viaFetch();
    globalThis[name] = standard;
    return { byDefault, withConnect, composed, wrapped, withFactory };
  },
  async replacedFetch() {
    const { client } = await scripted((socket) => socket.write(FOUND));
    const headers = { "content-type": "application/json" };
    globalThis.fetch = async () => new Response(ITEM.replace("é", "mocked"), { headers });
    return (await client.get("a")).value;
  },
};

const results = {};
for (const [name, check] of Object.entries(checks)) results[name] = await check();
console.log(JSON.stringify(results));
