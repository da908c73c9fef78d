import { describe, expect, test } from "bun:test";
import { replacePieces, testApi } from "../test-api";

describe("POST /v1/snapshot", () => {
  test("returns the newest snapshot", async () => {
    const { send, node } = testApi();
    const response = await send("POST", "/v1/snapshot");
    expect(response.status).toBe(200);
    expect(response.json()).toEqual({ node: 1, ...node.position(0), bytes: expect.any(Number) });
    const sizes = node.simulated.disk.list().map((name) => node.simulated.disk.file(name).size);
    expect(sizes).toContain(response.json().bytes);
  });
  test("responds with 507 on a full disk", async () => {
    const { send, node } = testApi();
    node.simulated.disk.capacityBytes = 0;
    expect((await send("POST", "/v1/snapshot")).status).toBe(507);
  });
  test("rejects GET and lists the allowed methods", async () => {
    const response = await testApi().send("GET", "/v1/snapshot");
    expect(response.status).toBe(405);
    expect(response.headers.get("Allow")).toBe("POST, OPTIONS");
  });
});

describe("GET /v1/backup", () => {
  test("streams all chunks, names the revision, and releases the copy", async () => {
    const { send, node } = testApi();
    await send("PUT", "/v1/kv/k", { body: "v", headers: { "Content-Type": "text/plain" } });
    replacePieces(node, [Uint8Array.of(104, 101), Uint8Array.of(121)]);
    const response = await send("GET", "/v1/backup");
    expect(response.status).toBe(200);
    expect(response.text).toBe("hey");
    expect(response.headers.get("Content-Type")).toBe("application/octet-stream");
    expect(response.headers.get("X-Balsa-Revision")).toBe("1");
    expect(response.headers.get("Content-Disposition")).toBe(
      'attachment; filename="balsa-1.backup"',
    );
    expect(node.pinnedCopies).toBe(0);
  });
  test("yields to the event loop between chunks, even for a fast client", async () => {
    const { send, node } = testApi();
    replacePieces(node, Array(50).fill(Uint8Array.of(104)));
    let turns = 0;
    let isOver = false;
    const turn = () => {
      turns++;
      if (!isOver) setImmediate(turn);
    };
    setImmediate(turn);
    const response = await send("GET", "/v1/backup");
    isOver = true;
    expect(response.text).toBe("h".repeat(50));
    expect(turns).toBeGreaterThanOrEqual(50);
  });
  test("reports a missing leader before sending any data", async () => {
    const { send, node } = testApi({ nodes: 3 });
    node.fallBehind();
    expect((await send("GET", "/v1/backup?timeout=1ms")).status).toBe(504);
  });
});
