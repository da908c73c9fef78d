/** Behavior of the API that requires a real socket. */
import { describe, expect, test } from "bun:test";
import { connect, createServer } from "node:net";
import { networkInterfaces } from "node:os";
import { StartupError } from "../../../../src/model/errors";
import { BODY_BYTES_MAX } from "../../../../src/model/limits";
import { listenApi } from "../../../../src/program/node/client-ports";
import { until } from "../../../support/until";
import { replacePieces, testApi } from "../test-api";
import { sendAndClose, serve } from "../test-server";

const post = (headers: string, body: string) =>
  `POST /set HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n\r\n${body}`;
const BODY = '{"key":"k","value":"whole"}';

describe("a stream of events", () => {
  test("is delivered, is freed on disconnect, and does not delay shutdown", async () => {
    const { clock, monitor, server, url } = serve();
    const headers = { accept: "text/event-stream" };
    const going = new AbortController();
    const gone = await fetch(`${url}/v1/inspect/live`, { headers, signal: going.signal });
    const reader = gone.body?.getReader();
    expect(new TextDecoder().decode((await reader?.read())?.value)).toStartWith("event: live\n");
    expect(clock.pending).toBe(2);
    going.abort();
    await until(() => clock.pending === 0);
    const staying = await fetch(`${url}/v1/inspect/transitions`, { headers });
    monitor.end("stopped", "good night");
    await server.stop(60_000);
    expect(await staying.text()).toContain('event: end\ndata: {"code":"shutting_down"');
  });
});

/** A backup's memory is freed whenever its client disconnects. */
describe("a backup releases its copy of the state", () => {
  const goAway = new DOMException("gone", "AbortError");

  test("when the client disconnects during the download", async () => {
    const { node, url } = serve();
    replacePieces(node, endless());
    const going = new AbortController();
    const { body } = await fetch(`${url}/v1/backup`, { signal: going.signal });
    await body?.getReader().read();
    expect(node.pinnedCopies).toBe(1);
    going.abort(goAway);
    await until(() => node.pinnedCopies === 0);
    expect(node.pinnedCopies).toBe(0);
  });

  test("when the client disconnects before the download", async () => {
    const { node, url } = serve();
    const requested = Promise.withResolvers<void>();
    const begun = Promise.withResolvers<void>();
    node.on("backup", async (_, proceed) => {
      const backup = await proceed();
      requested.resolve();
      await begun.promise;
      return { ...backup, chunks: endless() };
    });
    const going = new AbortController();
    const response = fetch(`${url}/v1/backup`, { signal: going.signal }).catch((error) => error);
    await requested.promise;
    going.abort(goAway);
    expect(await response).toBe(goAway);
    // Once a second connection gets its response, the server has seen the first one close.
    expect((await fetch(`${url}/livez`, { keepalive: false })).status).toBe(200);
    begun.resolve();
    await until(() => node.pinnedCopies === 0);
    expect(node.pinnedCopies).toBe(0);
  });

  function* endless() {
    for (;;) yield new Uint8Array(64 * 1024);
  }
});

describe("the HTTP server", () => {
  const addresses = Object.values(networkInterfaces()).flatMap((them) => them ?? []);
  const hasIpv6 = addresses.some(({ address }) => address === "::1");

  test("serves the API on IPv4 and, if available, IPv6", async () => {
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

  test("writes nothing for a truncated body", async () => {
    const { server, node, send, internalErrors } = serve();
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
    expect((await send("GET", "/livez")).status).toBe(200);
  });

  test("drops a write whose client disconnects while it waits for admission", async () => {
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
    // Two round trips ensure that the server has received everything sent before them.
    for (let round = 0; round < 2; round += 1) await (await fetch(`${url}/livez`)).text();
    resume();
    node.run(200);
    const text = await metrics();
    expect(text).toContain('{method="POST",route="/set",status="400"} 1\n');
    expect(node.items.size).toBe(0);
    await server.stop(0);
  });

  test("rejects a body above its limit, with or without Content-Length", async () => {
    const { url, node } = serve();
    const big = new Uint8Array(BODY_BYTES_MAX + 1);
    const put = (body: Uint8Array<ArrayBuffer> | ReadableStream) =>
      fetch(`${url}/v1/kv/k`, { method: "PUT", body });
    const known = await put(big);
    const problem = { status: 413, code: "too_large", limit: BODY_BYTES_MAX };
    expect(await known.json()).toMatchObject({ ...problem, actual: big.length });
    const streamed = await put(new Blob([big]).stream());
    expect(await streamed.json()).toMatchObject(problem);
    const atLimit = await put(big.subarray(1));
    expect(await atLimit.json()).toMatchObject({ code: "too_large", actual: BODY_BYTES_MAX });
    expect(node.entries).toEqual([]);
  });

  test("survives malformed HTTP", async () => {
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

  test("checks the Host header", async () => {
    const { server } = serve();
    const get = (target: string, host: string) =>
      sendAndClose(server.address, `GET ${target} HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
    expect(await get("/v1/kv", "evil.example")).toStartWith("HTTP/1.1 403");
    expect(await get("http://localhost/v1/kv", "evil.example")).toStartWith("HTTP/1.1 403");
    expect(await get("/v1/kv", "node-1:1")).toStartWith("HTTP/1.1 200");
  });

  test("routes requests with a short host name or none", async () => {
    const { server } = serve("127.0.0.1", null, { apiAddresses: ["kv:80"] });
    for (const path of ["/cluster/status", "/v1/cluster/members", "/v1/kv", "/get/a/b"]) {
      const responses = ["HTTP/1.1\r\nHost: localhost", "HTTP/1.1\r\nHost: kv", "HTTP/1.0"].map(
        (rest) => sendAndClose(server.address, `GET ${path} ${rest}\r\n\r\n`),
      );
      const [status, ...others] = (await Promise.all(responses)).map((text) => text.slice(0, 12));
      expect(others).toEqual([status, status]);
    }
  });

  test("keeps the connection open while a request waits for a lock with any name", async () => {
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

  test("lets an in-flight request finish during shutdown", async () => {
    const { url, server, node } = serve();
    const { promise: requested, resolve: onRequest } = Promise.withResolvers<void>();
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    node.on("txn", async (_, proceed) => {
      onRequest();
      await released;
      return proceed();
    });
    const response = fetch(`${url}/set`, { method: "POST", body: BODY });
    await requested;
    const stopped = server.stop(60_000);
    release();
    expect((await response).status).toBe(200);
    await stopped;
    expect(fetch(`${url}/livez`)).rejects.toThrow();
  });
});

describe("listening fails with a clear error", () => {
  function refusal(run: () => unknown): StartupError {
    try {
      run();
    } catch (error) {
      if (error instanceof StartupError) return error;
      throw error;
    }
    throw new Error("it was had after all");
  }
  test("if another node uses the address", () => {
    const { server, api } = serve();
    const port = Number(server.address.split(":")[1]);
    const { code, message } = refusal(() => listenApi(api, { host: "127.0.0.1", port }));
    expect(code).toBe("port_in_use");
    const hint = "stop the process that uses it or choose another --api";
    expect(message).toBe(`the API address 127.0.0.1:${port} is in use; ${hint}`);
  });
  test("if another program uses the address", async () => {
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
    const address = other.address();
    const port = typeof address === "object" ? (address?.port ?? 0) : 0;
    const { api } = testApi();
    expect(refusal(() => listenApi(api, { host: "127.0.0.1", port })).code).toBe("port_in_use");
    other.close();
  });
  test("if the address is not local", () => {
    const { api } = testApi();
    const { code, message } = refusal(() => listenApi(api, { host: "192.0.2.1", port: 8080 }));
    expect(code).toBe("bad_flag");
    expect(message).toContain("--api 192.0.2.1:8080");
  });
});
