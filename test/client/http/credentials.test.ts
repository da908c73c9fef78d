/** Tests of tokens and certificates that are read from files. */
import { expect, test } from "bun:test";
import { inspect } from "node:util";
import { createClient } from "../../../src/client";
import { KeyvBalsa } from "../../../src/client/drivers/keyv";
import { balsaDriver } from "../../../src/client/drivers/unstorage";
import { authorizationHeader } from "../../../src/client/http/authorization";
import { credentialsOf } from "../../support/certificates";
import { FakeNetwork } from "../fake-network";

test("strips a trailing newline from a token or password", () => {
  for (const end of ["", "\n", "\r\n"]) {
    expect(authorizationHeader(`balsa_x${end}`)).toBe("Bearer balsa_x");
    expect(authorizationHeader(`\ufeffann:geheim${end}`)).toBe(`Basic ${btoa("ann:geheim")}`);
  }
});

test("rejects a token that is not a valid header, without printing it", () => {
  for (const token of ["balsa_x\ufffd", "balsa_x\nbalsa_y"]) {
    const open = () => createClient({ endpoints: ["a:1"], token });
    expect(open).toThrow(/^the token has several lines or characters that are invalid/);
  }
});

test("rejects a malformed certificate or key before connecting", () => {
  const { ca, cert, key } = credentialsOf({ name: "app" });
  const open = (options: object) => () => createClient({ endpoints: ["a:1"], ...options });
  expect(open({ ca: "certs/ca.crt" })).toThrow("ca must be certificates as PEM text");
  expect(open({ cert: key, key: cert })).toThrow("cert must be a certificate as PEM text");
  expect(open({ cert, key: "app.key" })).toThrow("key must be a private key as PEM text");
  const locked = key.replaceAll("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
  expect(open({ cert, key: locked })).toThrow("key is encrypted");
  expect(open({ ca, cert, key })().endpoints).toEqual(["https://a:1"]);
});

const PASSWORD = "made-up-password";
const TOKEN = `ann:${PASSWORD}`;

function expectNoSecret(value: unknown, ...others: readonly string[]): void {
  const depth = Number.POSITIVE_INFINITY;
  const shown = inspect(value, { depth, showHidden: true }) + Bun.inspect(value, { depth });
  for (const secret of [PASSWORD, btoa(TOKEN), ...others]) expect(shown).not.toContain(secret);
}

test("no object shows the token or the private key", async () => {
  const network = new FakeNetwork();
  const { ca, cert, key } = credentialsOf({ name: "app" });
  const fetch = (url: string, init: RequestInit) =>
    network.surroundings.fetch(url, { ...init, headers: withoutToken(init.headers) });
  const options = { endpoints: ["a:1"], token: TOKEN, ca, cert, key };
  const client = createClient({ ...options, surroundings: { ...network.surroundings, fetch } });
  const lease = await client.lease();
  const registration = await client.register("a", 1);
  const handles = [client, client.namespace("a/"), client.queue("q"), lease, registration];
  const drivers = [new KeyvBalsa(options), balsaDriver(options)];
  expectNoSecret([createClient(options), ...handles, ...drivers], key.split("\n")[1]);
  expect(JSON.stringify(createClient(options))).not.toContain(PASSWORD);
  await Promise.all([lease.end(), registration.end()]);
});

function withoutToken(init: RequestInit["headers"]): Headers {
  const headers = new Headers(init);
  headers.delete("authorization");
  return headers;
}

test("no error shows a token that a server or a custom fetch repeats", async () => {
  const echoes = [
    (header: string) => Response.json({ header }),
    (header: string) => new Response(`rejected ${header}`, { status: 400 }),
    (header: string) => Promise.reject(new Error(`cannot send ${header}`)),
  ];
  for (const echo of echoes) {
    const network = new FakeNetwork();
    network.script("http://a:1", ({ headers }) => echo(headers.get("authorization") ?? ""));
    const { surroundings } = network;
    const endpoints = ["http://a:1"];
    const client = createClient({ endpoints, token: TOKEN, timeoutMs: 300, surroundings });
    const error = await network.settle(client.get("a").catch((thrown) => thrown));
    expect(error.message).toContain("Basic …");
    expectNoSecret(error);
  }
});
