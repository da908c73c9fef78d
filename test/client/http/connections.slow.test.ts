/** Tests with real connections that break, stall, redirect or pass through a proxy. */
import { afterEach, describe, expect, test } from "bun:test";
import { type Client, createClient } from "../../../src/client";
import { projectRoot } from "../../architecture/source";
import { runProgram } from "../../support/run-program";
import { realMs } from "../../support/timeouts";
import { problem } from "../fake-network";
import { answerText, type RawServer, rawServer } from "../raw-server";

type ClientCall = (client: Client) => Promise<unknown>;
const writes: Readonly<Record<string, ClientCall>> = {
  "set of JSON": (client) => client.set("a", 1),
  "set of bytes": (client) => client.set("a", new Uint8Array([1])),
  delete: (client) => client.delete("a"),
  "members.add": (client) => client.members.add(4, "127.0.0.1:9084"),
  "members.promote": (client) => client.members.promote(4),
  "members.remove": (client) => client.members.remove(4),
};
const found = { key: "a", value: 1, create_revision: 1, mod_revision: 1, version: 1 };
const refusal = problem(503, "no_leader", { retryable: true });
const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => "answered",
    (error) => error.facts?.outcome ?? error,
  );

describe("a write has an unknown outcome if the node dies after receiving it", () => {
  for (const [name, write] of Object.entries(writes)) {
    test(`${name}: the node stays down`, async () => {
      // The first response leaves an idle connection that the write could reuse.
      await using server = await rawServer((socket, request, { deafen }) => {
        if (request.startsWith("GET")) return socket.write(answerText(200, found));
        deafen();
        return socket.destroy();
      });
      const client = createClient({ endpoints: [server.endpoint], timeoutMs: realMs(800) });
      await client.get("a");
      expect(await outcomeOf(write(client))).toBe("unknown");
      expect(server.requests.length).toBe(2);
    });

    test(`${name}: the node restarts and rejects the retry`, async () => {
      let isBack = false;
      await using server = await rawServer((socket, request) => {
        if (request.startsWith("GET")) return socket.write(answerText(200, found));
        if (isBack) return socket.write(answerText(503, refusal, "application/problem+json"));
        isBack = true;
        return socket.destroy();
      });
      const client = createClient({ endpoints: [server.endpoint], timeoutMs: realMs(800) });
      await client.get("a");
      expect(await outcomeOf(write(client))).toBe("unknown");
    });
  }

  test("does not follow a redirect", async () => {
    await using other = await rawServer((socket) => socket.write(answerText(200, found)));
    const location = `http://${other.endpoint}/v1/kv/a`;
    await using server = await rawServer((socket) =>
      socket.write(`HTTP/1.1 307 Go\r\nlocation: ${location}\r\ncontent-length: 0\r\n\r\n`),
    );
    const client = createClient({ endpoints: [server.endpoint] });
    for (const write of Object.values(writes)) {
      await expect(write(client)).rejects.toMatchObject({
        code: "unexpected_answer",
        message: expect.stringContaining(`307, a redirect to ${location}`),
        facts: { outcome: "unknown" },
      });
    }
    expect(other.requests).toEqual([]);
  });

  test("the caller aborts while it is being sent", async () => {
    const aborter = new AbortController();
    await using server = await rawServer((socket) => {
      socket.pause();
      aborter.abort();
    });
    const client = createClient({ endpoints: [server.endpoint] });
    const { signal } = aborter;
    await expect(client.set("a", new Uint8Array(4_000_000), { signal })).rejects.toMatchObject({
      code: "aborted",
      facts: { outcome: "unknown" },
    });
  });
});

const GZIP = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-encoding: gzip\r\n";
/** Runs in a child process, because Bun itself prints every decompression error. */
const FAILING_SET = `
  import { createClient } from "./src/client";
  const client = createClient({ endpoints: [process.argv[1]] });
  const { code, facts, message } = await client.set("a", 1).catch((error) => error);
  console.log(JSON.stringify({ code, facts, message }));`;

test.each([
  ["a response that is not HTTP", "-ERR unknown command\r\n"],
  ["a body that cannot be decompressed", `${GZIP}content-length: 5\r\n\r\nhello`],
])("fails immediately on %s", async (cause, response) => {
  await using server = await rawServer((socket) => socket.end(response));
  const command = [process.execPath, "-e", FAILING_SET, server.endpoint];
  const { stdout } = await runProgram(command, { cwd: projectRoot });
  expect(JSON.parse(stdout)).toMatchObject({
    code: "unexpected_answer",
    message: expect.stringContaining(cause),
    facts: { outcome: "unknown", status: null },
  });
  expect(server.requests.length).toBe(1);
});

describe("a call times out wherever the response stalls", () => {
  const chunked = "transfer-encoding: chunked\r\n\r\n3\r\n{  \r\n";
  const stalls = {
    "before the head": "",
    "within the head": "HTTP/1.1 200 OK\r\ncontent-ty",
    "within JSON": `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\n${chunked}`,
    "within a problem": `HTTP/1.1 503 No\r\ncontent-type: application/problem+json\r\n${chunked}`,
    "within another server's page": `HTTP/1.1 200 OK\r\ncontent-type: text/html\r\n${chunked}`,
  };
  for (const [name, beginning] of Object.entries(stalls)) {
    test(name, async () => {
      await using server = await rawServer((socket) => socket.write(beginning));
      const options = { endpoints: [server.endpoint], timeoutMs: realMs(400) };
      const calls: readonly ClientCall[] = [
        (client) => client.get("a"),
        (client) => client.set("a", 1),
        (client) => client.snapshot(),
        (client) => client.backup(),
      ];
      // With one client, the set could time out behind the get, without being sent.
      const ends = await Promise.allSettled(calls.map((call) => call(createClient(options))));
      const stalled = { status: "rejected", reason: { code: "no_answer" } };
      expect(ends).toMatchObject(calls.map(() => stalled));
    });
  }

  test("in the middle of a backup", async () => {
    const head =
      "HTTP/1.1 200 OK\r\ncontent-type: application/octet-stream\r\nx-balsa-revision: 1\r\n";
    await using server = await rawServer((socket) => socket.write(head + chunked));
    const client = createClient({ endpoints: [server.endpoint] });
    const { stream } = await client.backup({ timeoutMs: realMs(400) });
    await expect(new Response(stream).bytes()).rejects.toMatchObject({
      code: "no_answer",
      message: `the backup from http://${server.endpoint} was interrupted: the call timed out`,
    });
  });
});

describe("with an HTTP proxy in the environment", () => {
  const names = ["http_proxy", "no_proxy"] as const;
  const before = names.map((name) => process.env[name]);
  afterEach(() => {
    for (const [at, name] of names.entries()) {
      if (before[at] === undefined) delete process.env[name];
      else process.env[name] = before[at];
    }
  });
  const proxying = async (): Promise<RawServer> => {
    const proxy = await rawServer((socket) => socket.write(answerText(502, "no such host")));
    process.env.http_proxy = `http://me:secret@${proxy.endpoint}`;
    delete process.env.no_proxy;
    return proxy;
  };

  test("connects directly to a loopback node", async () => {
    await using proxy = await proxying();
    await using server = await rawServer((socket) => socket.write(answerText(200, found)));
    const client = createClient({ endpoints: [server.endpoint] });
    expect(await client.get("a")).toMatchObject({ value: 1 });
    expect(proxy.requests).toEqual([]);
  });

  test("errors for a remote node name the proxy without its password", async () => {
    await using proxy = await proxying();
    const client = createClient({ endpoints: ["kv.example:8081"], timeoutMs: realMs(400) });
    const through = `http://kv.example:8081 through the proxy http://${proxy.endpoint}`;
    await expect(client.get("a")).rejects.toThrow(`${through} did not respond like a Balsa node`);
    expect(proxy.requests.length).toBeGreaterThan(0);
  });
});
