/** Where a token or a password may be sent. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { KeyvBalsa } from "../../../src/client/drivers/keyv";
import { mayFollow } from "../../../src/client/http/credential-rule";
import { FakeNetwork, fakeResponse } from "../fake-network";

test.each([
  ["a:1", "https://a:1"],
  [" 10.0.0.1:80", "https://10.0.0.1:80"],
  ["[fd00::1]:1", "https://[fd00::1]:1"],
  ["127.0.0.1.example:1", "https://127.0.0.1.example:1"],
  ["localhost.example:1", "https://localhost.example:1"],
  ["http://a:1", "http://a:1"],
  ["8081", "http://127.0.0.1:8081"],
  ["LOCALHOST:1", "http://localhost:1"],
  ["[::1]:1", "http://[::1]:1"],
  ["https://localhost:1", "https://localhost:1"],
])("with a token, %p means %s", (endpoint, origin) => {
  const { endpoints } = createClient({ endpoints: [endpoint, "other:1"], token: "secret" });
  expect(endpoints).toEqual([origin, "https://other:1"]);
});

test("a failed connection never falls back to plain text, and the error explains it", async () => {
  const network = new FakeNetwork();
  network.script("https://a:1", "request lost");
  const options = { endpoints: ["a:1"], token: "secret", surroundings: network.surroundings };
  for (const store of [createClient(options), new KeyvBalsa(options)]) {
    const { message } = await network.settle(store.get("k").catch((error) => error));
    expect(message).toEndWith("host:port means https; for a node without TLS, write http://");
  }
  expect(network.requests.filter((one) => !one.startsWith("https://a:1 "))).toEqual([]);
});

test("a token does not follow a redirect", async () => {
  let followed = 0;
  const serve = (fetch) => Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  using target = serve(() => new Response(`${++followed}`));
  using node = serve(() => Response.redirect(target.url.href, 307));
  const client = createClient({ endpoints: [node.url.host], token: "secret" });
  for (const call of [() => client.get("k"), () => client.leases.grant(5_000)]) {
    expect((await call().catch((error) => error)).message).toContain("a redirect");
  }
  expect(followed).toBe(0);
});

test.each([
  ["enable", (accounts) => accounts.enable()],
  ["add with a token", (accounts) => accounts.add({ name: "ann" })],
  ["add with a password", (accounts) => accounts.add({ name: "ann", password: "a passphrase" })],
  ["setPassword", (accounts) => accounts.setPassword("ann", "a passphrase")],
])("without a token, %s needs a scheme to reach another machine", async (_, call) => {
  const countRequests = async (endpoint) => {
    const network = new FakeNetwork();
    for (const origin of ["http://a:1", "https://a:1", "http://127.0.0.1:1"]) {
      network.script(origin, () => fakeResponse(404, {}));
    }
    const { accounts } = createClient({
      endpoints: [endpoint],
      surroundings: network.surroundings,
    });
    const { message } = await network.settle(call(accounts).catch((error) => error));
    return network.requests.length || message;
  };
  expect(await countRequests("a:1")).toContain("write https://a:1, or http://a:1");
  for (const endpoint of ["http://a:1", "https://a:1", "127.0.0.1:1"]) {
    expect(await countRequests(endpoint)).toBe(1);
  }
});

test.each([
  ["http://b:2", {}, false],
  ["http://127.0.0.1:8082", {}, false],
  ["http://A:80", {}, true],
  ["http://b:2", { hasToken: false }, true],
  ["https://b:2", {}, true],
  ["https://b:2", { verifiesTls: false }, false],
])("following %s with %p is %p", (advertised, trust, expected) => {
  const named = ["http://a", "http://127.0.0.1:8081"];
  expect(mayFollow(advertised, { hasToken: true, named, verifiesTls: true, ...trust })).toBe(
    expected,
  );
});
