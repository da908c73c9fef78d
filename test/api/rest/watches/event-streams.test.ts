/** Resuming, limiting and closing streams of server-sent events. */
import { describe, expect, test } from "bun:test";
import { INSPECTION_STREAMS_MAX } from "../../../../src/model/limits";
import { FRAME_MS, FRAMES_MISSED_MAX } from "../../../../src/observe/live";
import { testApi } from "../test-api";

const EVENT_STREAM = "text/event-stream";

/** Starts an API whose streams can be read chunk by chunk. */
function streaming() {
  const made = testApi();
  const open = async (path: string, headers: Record<string, string> = {}) => {
    const requestInit = { headers: { accept: EVENT_STREAM, ...headers } };
    const response = await made.api.handle(new Request(`http://localhost${path}`, requestInit));
    const reader = (response.body as ReadableStream<Uint8Array>).getReader();
    return {
      response,
      /** Returns the next chunk, or null at the end. */
      read: async () => {
        const { done, value } = await reader.read();
        return done ? null : new TextDecoder().decode(value);
      },
      cancel: () => reader.cancel(),
    };
  };
  return { ...made, open };
}

const TRANSITIONS = "/v1/inspect/transitions";
const idsIn = (text: string | null) =>
  [...(text ?? "").matchAll(/^id: (\d+)$/gm)].map(([, id]) => id);

describe("a stream of transitions", () => {
  test("replays the retained transitions and then streams new ones", async () => {
    const { clock, monitor, open } = streaming();
    const { read, response } = await open(TRANSITIONS);
    expect(response.status).toBe(200);
    expect(response.headers.get("content-type")).toBe(`${EVENT_STREAM}; charset=utf-8`);
    expect(response.headers.get("x-balsa-node")).toBe("1");
    const first = await read();
    expect(first).toStartWith('id: 1\nevent: transition\ndata: {"seq":1,"node":1,');
    expect(first).toEndWith('"}\n\n'.slice(2));
    const next = read();
    monitor.end("stopped", "good night");
    clock.settle();
    const last = await next;
    expect(idsIn(last)).toEqual(["2"]);
    expect(last).toContain('"reason":"good night"');
    const end = { code: "shutting_down", says: "this node is shutting down; use another node" };
    expect(last).toEndWith(`event: end\ndata: ${JSON.stringify(end)}\n\n`);
    expect(await read()).toBeNull();
  });

  test("resumes after Last-Event-ID, which overrides the query", async () => {
    const { clock, open } = streaming();
    const resumed = await open(`${TRANSITIONS}?from=1`, { "last-event-id": "1" });
    expect(await resumed.read()).toBe(": beat\n\n");
    const next = resumed.read();
    clock.advance(5_000);
    expect(await next).toBe(": beat\n\n");
  });

  test("responds immediately even if there are no events", async () => {
    const { api } = streaming();
    const server = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: api.fetch });
    const requestInit = { headers: { accept: EVENT_STREAM, "last-event-id": "1" } };
    // The server does not send the headers until the body has a first byte.
    const response = await fetch(new URL(TRANSITIONS, server.url), requestInit);
    expect(response.status).toBe(200);
    await response.body?.cancel();
    await server.stop(true);
  });

  test("reports a gap and starts over for an ID from before a restart", async () => {
    const { open } = streaming();
    const piece = await (await open(TRANSITIONS, { "last-event-id": "99" })).read();
    expect(piece).toStartWith('event: gap\ndata: {"from":100,"first_seq":1}\n\nid: 1\n');
  });

  test("rejects an invalid Last-Event-ID", async () => {
    const { send } = streaming();
    const headers = { accept: EVENT_STREAM, "last-event-id": "x" };
    const response = await send("GET", TRANSITIONS, { headers });
    expect(response.json()).toMatchObject({
      status: 400,
      detail: "Last-Event-ID must be the sequence number of a transition",
    });
  });

  test("counts toward the stream limit, and frees its slot when closed", async () => {
    const { send, open } = streaming();
    const streams = await Promise.all(
      Array.from({ length: INSPECTION_STREAMS_MAX }, (_, at) =>
        open(at % 2 === 0 ? TRANSITIONS : "/v1/inspect/live"),
      ),
    );
    const headers = { accept: EVENT_STREAM };
    for (const path of [TRANSITIONS, "/v1/inspect/live"]) {
      const response = await send("GET", path, { headers });
      expect(response.json()).toMatchObject({ status: 429, code: "overloaded", outcome: null });
      expect(response.headers.get("retry-after")).toBe("1");
    }
    await streams[0]?.cancel();
    await streams[1]?.cancel();
    await open("/v1/inspect/live");
    await open(TRANSITIONS);
    expect((await send("GET", TRANSITIONS, { headers })).status).toBe(429);
  });
});

describe("HEAD of a stream", () => {
  for (const path of [TRANSITIONS, "/v1/inspect/live"]) {
    test(`${path} responds immediately and uses no stream slot`, async () => {
      const { api, clock } = streaming();
      const requestInit = { method: "HEAD", headers: { accept: EVENT_STREAM } };
      const response = await api.handle(new Request(`http://localhost${path}`, requestInit));
      expect(response.status).toBe(200);
      expect(response.headers.get("content-type")).toBe(`${EVENT_STREAM}; charset=utf-8`);
      // No subscription was created.
      expect(clock.pending).toBe(0);
    });
  }
});

describe("a live stream", () => {
  test("sends a frame immediately and then every 500 ms", async () => {
    const { clock, open } = streaming();
    const { cancel, read } = await open("/v1/inspect/live");
    expect(await read()).toStartWith('event: live\ndata: {"node":1,');
    const next = read();
    clock.advance(500);
    expect(await next).toContain('"interval_ms":500');
    await cancel();
    // Sampling stops when there are no subscribers.
    expect(clock.pending).toBe(0);
  });

  test("skips frames for a slow client", async () => {
    const { clock, open } = streaming();
    const { read } = await open("/v1/inspect/live");
    clock.advance(10_000);
    const frames = [await read(), await read()];
    const times = frames.map((frame) => /"monotonic_ms":(\d+)/.exec(frame ?? "")?.[1]);
    expect(times).toEqual(["0", "10000"]);
  });

  test("closes with a reason when the client stops reading", async () => {
    const { clock, open, monitor } = streaming();
    const { read } = await open("/v1/inspect/live");
    clock.advance(FRAME_MS * (FRAMES_MISSED_MAX + 1));
    expect(await read()).toStartWith("event: live\n");
    expect(await read()).toStartWith('event: end\ndata: {"code":"too_slow","says":"60 consecutive');
    expect(await read()).toBeNull();
    // The stream's slot is free again.
    expect(clock.pending).toBe(0);
    monitor.end("stopped", "good night");
  });

  test("closes when the node is shutting down", async () => {
    const { monitor, open } = streaming();
    const { read } = await open("/v1/inspect/live");
    await read();
    monitor.end("stopped", "good night");
    expect(await read()).toContain('event: end\ndata: {"code":"shutting_down"');
    expect(await read()).toBeNull();
  });
});
