/** Tests the HTTP connection of the harness, on whose outcomes the recorded histories rely. */
import { afterAll, expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../support/timeouts";
import { HttpConnection, NoResponseError, NotSentError } from "./harness/http-connection";
import { freePort } from "./harness/ports";

let served = 0;
const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  routes: {
    "/echo": async (request) => {
      served++;
      return Response.json({ method: request.method, body: await request.text() });
    },
    "/chunks": () =>
      new Response(
        new ReadableStream({
          async pull(stream) {
            for (const text of ["one, ", "two, ", "é".repeat(100_000)]) {
              stream.enqueue(new TextEncoder().encode(text));
              await Bun.sleep(1);
            }
            stream.close();
          },
        }),
      ),
    "/never": () => new Promise<Response>(() => {}),
  },
});
const port = server.port ?? 0;
afterAll(() => server.stop(true));
const timeoutMs = EVENT_MS_MAX;

test("reuses one connection for sequential requests, including large ones", async () => {
  const connection = new HttpConnection(port);
  for (const body of ["a", "é".repeat(1_000_000)]) {
    const response = await connection.request("POST", "/echo", { body, timeoutMs });
    expect(response.status).toBe(200);
    expect(JSON.parse(response.body)).toEqual({ method: "POST", body });
  }
  connection.close();
});

test("reads a chunked response completely", async () => {
  const connection = new HttpConnection(port);
  for (let time = 0; time < 2; time++) {
    const response = await connection.request("GET", "/chunks", { timeoutMs });
    expect(response.headers["transfer-encoding"]).toBe("chunked");
    expect(response.body).toBe(`one, two, ${"é".repeat(100_000)}`);
  }
  connection.close();
});

test("reports a refused connection as not sent", async () => {
  const connection = new HttpConnection(freePort());
  await expect(connection.request("GET", "/echo", { timeoutMs })).rejects.toBeInstanceOf(
    NotSentError,
  );
});

test("reports a timeout as an unknown outcome and reconnects", async () => {
  const connection = new HttpConnection(port);
  const late = connection.request("GET", "/never", { timeoutMs: 30 });
  await expect(late).rejects.toBeInstanceOf(NoResponseError);
  expect((await connection.request("GET", "/echo", { timeoutMs })).status).toBe(200);
  connection.close();
});

test("a connection that is cut after sending is not silently retried", async () => {
  const cutter = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: {
      data(socket) {
        served++;
        socket.terminate();
      },
    },
  });
  served = 0;
  const connection = new HttpConnection(cutter.port);
  const lost = connection.request("POST", "/set", { body: "{}", timeoutMs });
  await expect(lost).rejects.toBeInstanceOf(NoResponseError);
  expect(served).toBe(1);
  cutter.stop(true);
});
