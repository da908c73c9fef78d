/** What only a real socket shows. */
import { describe, expect, test } from "bun:test";
import { connect, createServer } from "node:net";
import { networkInterfaces } from "node:os";
import { StartupError } from "../../src/model/errors";
import { listenApi } from "../../src/program/client-ports";
import { replacePieces, testApi } from "./asking";
import { sendAndClose, serve } from "./serving";

const post = (headers: string, body: string) =>
  `POST /set HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n\r\n${body}`;
const BODY = '{"key":"k","value":"whole"}';

describe("a stream of events", () => {
  test("reaches its client, is let go with it, and never holds up the end", async () => {
    const { clock, observatory, server, url } = serve();
    const headers = { accept: "text/event-stream" };
    const going = new AbortController();
    const gone = await fetch(`${url}/v1/inspect/live`, { headers, signal: going.signal });
    const reader = gone.body?.getReader();
    expect(new TextDecoder().decode((await reader?.read())?.value)).toStartWith("event: live\n");
    expect(clock.pending).toBe(2);
    going.abort();
    while (clock.pending > 0) await Bun.sleep(1);
    const staying = await fetch(`${url}/v1/inspect/transitions`, { headers });
    observatory.end("stopped", "good night");
    await server.stop(60_000);
    expect(await staying.text()).toContain('event: end\ndata: {"code":"shutting_down"');
  });
});

/** A client goes away at one moment or another: what is kept for its backup goes, too. */
describe("a backup's copy of the state is let go", () => {
  const goAway = new DOMException("gone", "AbortError");

  test("when its client goes in the middle of it", async () => {
    const { node, url } = serve();
    replacePieces(node, endless());
    const going = new AbortController();
    const { body } = await fetch(`${url}/v1/backup`, { signal: going.signal });
    await body?.getReader().read();
    expect(node.pinnedCopies).toBe(1);
    going.abort(goAway);
    while (node.pinnedCopies > 0) await Bun.sleep(1);
    expect(node.pinnedCopies).toBe(0);
  });

  test("when its client went before it began", async () => {
    const { node, url } = serve();
    const asked = Promise.withResolvers<void>();
    const begun = Promise.withResolvers<void>();
    node.on("backup", async (_, proceed) => {
      const backup = await proceed();
      asked.resolve();
      await begun.promise;
      return { ...backup, pieces: endless() };
    });
    const going = new AbortController();
    const answer = fetch(`${url}/v1/backup`, { signal: going.signal }).catch((error) => error);
    await asked.promise;
    going.abort(goAway);
    expect(await answer).toBe(goAway);
    // Another request on a connection of its own: by its answer the server has seen the first go.
    expect((await fetch(`${url}/livez`, { keepalive: false })).status).toBe(200);
    begun.resolve();
    while (node.pinnedCopies > 0) await Bun.sleep(1);
    expect(node.pinnedCopies).toBe(0);
  });

  test("when it cannot be encoded any further", async () => {
    const { node, url } = serve();
    function* failing() {
      yield new Uint8Array(8);
      throw new Error("a fault of ours");
    }
    replacePieces(node, failing());
    const answer = await fetch(`${url}/v1/backup`);
    await expect(answer.bytes()).rejects.toThrow();
    while (node.pinnedCopies > 0) await Bun.sleep(1);
    expect(node.pinnedCopies).toBe(0);
  });

  function* endless() {
    for (;;) yield new Uint8Array(64 * 1024);
  }
});

describe("a served API", () => {
  const addresses = Object.values(networkInterfaces()).flatMap((them) => them ?? []);
  const hasIpv6 = addresses.some(({ address }) => address === "::1");

  test("answers as in process, on IPv4 and, where the machine has it, IPv6", async () => {
    for (const host of hasIpv6 ? ["127.0.0.1", "::1"] : ["127.0.0.1"]) {
      const { node, url } = serve(host);
      const set = await fetch(`${url}/set`, { method: "POST", body: BODY });
      expect(await set.text()).toBe(
        `${JSON.stringify({ key: "k", revision: 1, ...node.position(1) })}\n`,
      );
      const get = await fetch(`${url}/get/${encodeURIComponent("k")}`);
      expect(await get.json()).toMatchObject({ value: "whole" });
      const head = await fetch(`${url}/v1/kv/k`, { method: "HEAD" });
      expect([head.status, head.headers.get("etag"), await head.text()]).toEqual([200, '"1"', ""]);
    }
  });

  test("changes nothing for a body that is cut short", async () => {
    const { server, node, ask, internalErrors } = serve();
    const whole = post(`Content-Length: ${BODY.length}`, BODY);
    for (let length = whole.indexOf("{"); length < whole.length; length++) {
      await sendAndClose(server.address, whole.slice(0, length));
    }
    const chunk = `${BODY.length.toString(16)}\r\n${BODY}\r\n`;
    await sendAndClose(server.address, post("Transfer-Encoding: chunked", chunk));
    const put = `PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\nhalf`;
    await sendAndClose(server.address, put);
    expect(node.entries).toEqual([]);
    expect(internalErrors).toEqual([]);
    expect(await sendAndClose(server.address, whole)).toStartWith("HTTP/1.1 200");
    expect(node.entries).toHaveLength(1);
    expect((await ask("GET", "/livez")).status).toBe(200);
  });

  test("forgets a write whose client hangs up while it waits for room", async () => {
    const { node, server, url } = serve("127.0.0.1", null, { limits: { proposalsMax: 1 } });
    node.startSlowWrite(100);
    const resume = node.freeze();
    const metrics = async () => (await fetch(`${url}/metrics`)).text();
    const { hostname, port } = new URL(url);
    const client = connect(Number(port), hostname, () =>
      client.write(post(`Content-Length: ${BODY.length}`, BODY)),
    );
    while (!(await metrics()).includes("balsa_writes_waiting 1\n"));
    const gone = new Promise((resolve) => client.on("close", resolve));
    client.destroy();
    await gone;
    // Whatever was on its way to the server has arrived before the second of these.
    for (let round = 0; round < 2; round += 1) await (await fetch(`${url}/livez`)).text();
    resume();
    node.run(200);
    const text = await metrics();
    expect(text).toContain('{method="POST",route="/set",status="400"} 1\n');
    expect(node.items.size).toBe(0);
    await server.stop(0);
  });

  test("refuses a body beyond 8 MiB, bare, with or without its length", async () => {
    const { url, node } = serve();
    const big = new Uint8Array(8 * 1024 * 1024 + 1);
    const put = (body: Uint8Array<ArrayBuffer> | ReadableStream) =>
      fetch(`${url}/v1/kv/k`, { method: "PUT", body });
    const known = await put(big);
    expect([known.status, await known.text()]).toEqual([413, ""]);
    const streamed = await put(new Blob([big]).stream());
    expect([streamed.status, await streamed.text()]).toEqual([413, ""]);
    const atLimit = await put(big.subarray(1));
    expect(await atLimit.json()).toMatchObject({ code: "too_large", actual: 8 * 1024 * 1024 });
    expect(node.entries).toEqual([]);
  });

  test("survives broken HTTP", async () => {
    const { server, url, internalErrors } = serve();
    const broken = [
      "\r\n\r\n",
      "GET\r\n\r\n",
      "GET /get/k HTTP/1.1\r\n\r\n",
      "GET /get/k HTTP/9.9\r\nHost: localhost\r\n\r\n",
      post("Content-Length: -1", BODY),
      post("Content-Length: 5\r\nTransfer-Encoding: chunked", "0\r\n\r\n"),
      post("Transfer-Encoding: chunked", "zz\r\n"),
      String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte)),
    ];
    for (const bytes of broken) await sendAndClose(server.address, bytes);
    expect((await fetch(`${url}/livez`)).status).toBe(200);
    expect(internalErrors).toEqual([]);
  });

  test("takes the Host from the header", async () => {
    const { server } = serve();
    const get = (target: string, host: string) =>
      sendAndClose(server.address, `GET ${target} HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
    expect(await get("/v1/kv", "evil.example")).toStartWith("HTTP/1.1 403");
    expect(await get("http://localhost/v1/kv", "evil.example")).toStartWith("HTTP/1.1 403");
    expect(await get("/v1/kv", "node-1:1")).toStartWith("HTTP/1.1 200");
  });

  test("finds the path behind a short host name, and without any", async () => {
    const { server } = serve("127.0.0.1", null, { apiAddresses: ["kv:80"] });
    for (const path of ["/cluster/status", "/v1/cluster/members", "/v1/kv", "/get/a/b"]) {
      const answers = ["HTTP/1.1\r\nHost: localhost", "HTTP/1.1\r\nHost: kv", "HTTP/1.0"].map(
        (rest) => sendAndClose(server.address, `GET ${path} ${rest}\r\n\r\n`),
      );
      const [status, ...others] = (await Promise.all(answers)).map((text) => text.slice(0, 12));
      expect(others).toEqual([status, status]);
    }
  });

  test("keeps the connection of a request that waits for a lock, whatever its name", async () => {
    const { server, url } = serve();
    const kept: (string | undefined)[] = [];
    server.server.timeout = (request, seconds) => {
      kept.push(`${seconds} s ${server.server.requestIP(request)?.address}`);
    };
    for (const name of ["a", "b%2Fc", "d/e"]) {
      await fetch(`${url}/v1/locks/${name}?wait=1s`, { method: "POST" });
    }
    expect(kept).toEqual(Array(3).fill("0 s 127.0.0.1"));
  });

  test("lets a request under way finish when it stops", async () => {
    const { url, server, node } = serve();
    const { promise: asked, resolve: onAsked } = Promise.withResolvers<void>();
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    node.on("txn", async (_, proceed) => {
      onAsked();
      await released;
      return proceed();
    });
    const answer = fetch(`${url}/set`, { method: "POST", body: BODY });
    await asked;
    const stopped = server.stop(60_000);
    release();
    expect((await answer).status).toBe(200);
    await stopped;
    expect(fetch(`${url}/livez`)).rejects.toThrow();
  });
});

describe("an address that cannot be had", () => {
  function refusal(run: () => unknown): StartupError {
    try {
      run();
    } catch (error) {
      if (error instanceof StartupError) return error;
      throw error;
    }
    throw new Error("it was had after all");
  }
  test("because a node listens there", () => {
    const { server, api } = serve();
    const port = Number(server.address.split(":")[1]);
    const { code, message } = refusal(() => listenApi(api, { host: "127.0.0.1", port }));
    expect(code).toBe("port_in_use");
    const mend = "stop what listens there or choose another --api";
    expect(message).toBe(`the API address 127.0.0.1:${port} is in use; ${mend}`);
  });
  test("because another program does", async () => {
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
    const address = other.address();
    const port = typeof address === "object" ? (address?.port ?? 0) : 0;
    const { api } = testApi();
    expect(refusal(() => listenApi(api, { host: "127.0.0.1", port })).code).toBe("port_in_use");
    other.close();
  });
  test("because it is not of this machine", () => {
    const { api } = testApi();
    const { code, message } = refusal(() => listenApi(api, { host: "192.0.2.1", port: 8080 }));
    expect(code).toBe("bad_flag");
    expect(message).toContain("--api 192.0.2.1:8080");
  });
});
