import { expect, test } from "bun:test";
import { HostResolver, SLOW_LOOKUP_MS } from "../../../src/platform/outside/host-resolver";
import { plainTcp } from "../../support/plain-tcp";

test("each dial gets the current address, and concurrent dials share one lookup", async () => {
  let lookups = 0;
  const resolver = new HostResolver(async () => [`10.0.0.${++lookups}`]);
  const together = await Promise.all([resolver.resolve("kv"), resolver.resolve("kv")]);
  expect(together).toEqual([["10.0.0.1"], ["10.0.0.1"]]);
  expect(await resolver.resolve("kv")).toEqual(["10.0.0.2"]);
});

test("successive dials start with different addresses", async () => {
  const resolver = new HostResolver(async () => ["::1", "127.0.0.1"]);
  expect(await resolver.resolve("kv")).toEqual(["::1", "127.0.0.1"]);
  expect(await resolver.resolve("kv")).toEqual(["127.0.0.1", "::1"]);
});

test("a failed lookup is not remembered", async () => {
  const results = [Promise.reject(new Error("no such host")), ["10.0.0.1"]];
  const resolver = new HostResolver(async () => (await results.shift()) ?? []);
  expect(await resolver.resolve("kv")).toEqual([]);
  expect(await resolver.resolve("kv")).toEqual(["10.0.0.1"]);
});

test("dials use the last known address only while a lookup hangs", async () => {
  const hung = Promise.withResolvers<string[]>();
  const results = [["10.0.0.1"], hung.promise, ["10.0.0.2"]];
  let nowMs = 0;
  const resolver = new HostResolver(
    async () => results.shift(),
    () => nowMs,
  );
  await resolver.resolve("kv");
  const first = resolver.resolve("kv");
  nowMs += SLOW_LOOKUP_MS;
  expect(await resolver.resolve("kv")).toEqual(["10.0.0.1"]);
  const fresh = resolver.resolve("kv", true);
  hung.resolve([]);
  expect(await Promise.all([first, fresh])).toEqual([[], []]);
  expect(await resolver.resolve("kv")).toEqual(["10.0.0.2"]);
});

test("a peer is dialled by name without Bun's cache", async () => {
  using listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const before = Bun.dns.getCacheStats().totalCount;
  for (let dial = 0; dial < 2; dial++) {
    const { promise, resolve: onOpen, reject: onClose } = Promise.withResolvers<void>();
    const handlers = { onOpen, onClose, onData() {}, onDrain() {} };
    const stream = plainTcp.dial(`localhost:${listener.port}`, handlers);
    await promise;
    stream.terminate();
  }
  expect(Bun.dns.getCacheStats().totalCount).toBe(before);
});

test("fetch resolves a name for each connection once the cache is disabled", async () => {
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  const script = `
    import { disableDnsCache } from "${import.meta.dir}/../../../src/platform/net/dns";
    disableDnsCache();
    const init = { keepalive: false, proxy: false };
    for (let n = 0; n < 3; n++) await fetch("http://localhost:${server.port}", init);
    process.stdout.write(String(Bun.dns.getCacheStats().cacheMisses));`;
  expect(await Bun.spawn([process.execPath, "-e", script]).stdout.text()).toBe("3");
});
