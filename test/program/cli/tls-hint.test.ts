import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { credentialsOf } from "../../support/certificates";
import { TestCli } from "./command-line";

const folder = mkdtempSync(join(tmpdir(), "balsa-cli-"));
afterAll(() => rmSync(folder, { recursive: true }));

test("distinguishes a TLS endpoint from one that resets connections", async () => {
  const cli = new TestCli();
  cli.network.script("http://a:1", "request lost");
  const request = async (usesTls: boolean) =>
    (await cli.run(["--endpoints", "a:1", "get", "k"], { usesTls })).err.split("\n");
  const lost = expect.stringMatching(
    /^balsa: no response from \S+ the connection was lost; the call/,
  );
  expect(await request(false)).toEqual([lost]);
  const hint = "balsa: http://a:1 uses TLS: pass its CA certificate with --ca or BALSA_CA";
  expect(await request(true)).toEqual([lost, hint]);
});

test("suggests --cert and --key when a node requires a client certificate", async () => {
  const cli = new TestCli();
  const detail = "this client was rejected: it presented no certificate";
  const type = "urn:balsa:problem:unauthenticated";
  const facts = { detail, cause: "client_certificate", outcome: null, retryable: false };
  const problem = { type, code: "unauthenticated", ...facts };
  const headers = { "content-type": "application/problem+json" };
  const refuse = () => Response.json(problem, { status: 401, headers });
  cli.network.script("http://a:1", refuse);
  const { code, err } = await cli.run(["--endpoints", "a:1", "get", "k"]);
  expect([code, err]).toEqual([1, `balsa: ${detail}; pass yours with --cert and --key`]);
});

test("rejects invalid or mismatched certificate files by name", async () => {
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const { ca, cert, key } = credentialsOf({ name: "app" });
  const own = { ca: file("ca", ca), cert: file("cert", cert), key: file("key", key) };
  const junk = file("junk", "junk");
  const others = file("others", credentialsOf({ name: "app" }).key);
  const runWith = async (given: Partial<typeof own>) => {
    const files = Object.entries({ ...own, ...given }).flatMap(([name, path]) => [
      `--${name}`,
      path,
    ]);
    const { code, err } = await new TestCli().run([...files, "get", "k"]);
    return `${code} ${err}`;
  };
  expect(await runWith({ ca: junk })).toBe(`2 balsa: ${junk} holds no certificate in PEM`);
  const swapped = `${own.key} holds a private key and no certificate: are two files swapped?`;
  expect(await runWith({ cert: own.key })).toBe(`2 balsa: ${swapped}`);
  const missing = join(folder, "missing");
  expect(await runWith({ ca: missing })).toBe(`2 balsa: ${missing} does not exist`);
  expect(await runWith({ key: junk })).toStartWith(`2 balsa: ${junk} holds no private key`);
  expect(await runWith({ key: others })).toBe("2 balsa: the key does not match the certificate");
  expect(await runWith({})).toStartWith("3 ");
});

test("accepts PEM text in the variables, and never prints it", async () => {
  const { ca, cert, key } = credentialsOf({ name: "app" });
  const runWith = async (variables: object, ...flags: string[]) => {
    const environment = { BALSA_CA: ca, BALSA_CERT: cert, BALSA_KEY: key, ...variables };
    const { code, err } = await new TestCli().run(["get", "k", ...flags], { environment });
    return `${code} ${err}`;
  };
  expect(await runWith({})).toStartWith("3 ");
  expect(await runWith({ BALSA_KEY: key.replaceAll("\n", "\\n") })).toStartWith("3 ");
  const damaged = "2 balsa: the private key in BALSA_KEY is damaged";
  expect(await runWith({ BALSA_KEY: key.slice(0, 90) })).toBe(damaged);
  expect(await runWith({}, "--cert", key)).toStartWith("2 balsa: --cert holds a private key and");
  expect(await runWith({}, `--tls-key=${key}`)).toStartWith("2 balsa: unknown option '<PEM text>'");
  const body = key.replaceAll(/-----.*-----/g, "");
  for (const BALSA_KEY of [btoa(key), btoa(`\n${key}`), btoa(`\r\n${key}`), body]) {
    const message = "2 balsa: expected the path of a PEM file, but got <base64 text>";
    expect(await runWith({ BALSA_KEY })).toBe(message);
  }
});
