import { beforeAll, expect, test } from "bun:test";
import { testApi } from "../test-api";

const { send } = testApi();
const PAGE_TYPE = "text/html; charset=utf-8";

/** Returns the files that the HTML document refers to. */
async function filesOf() {
  const { text } = await send("GET", "/");
  const find = (pattern: RegExp) => pattern.exec(text)?.[1] ?? "";
  return {
    script: find(/<script type="module" src="([^"]+)">/),
    style: find(/<link rel="stylesheet" href="([^"]+)">/),
    worker: find(/data-layout-worker="([^"]+)"/),
    streams: find(/data-stream-worker="([^"]+)"/),
    icon: find(/<link rel="icon"[^>]* href="([^"]+)">/),
  };
}
let files: Awaited<ReturnType<typeof filesOf>>;
// The dashboard is built here, because there is no timeout while the test file loads.
beforeAll(async () => {
  files = await filesOf();
});

test("the dashboard's HTML refers only to files on this node", async () => {
  const page = await send("GET", "/");
  expect(page.status).toBe(200);
  expect(page.headers.get("content-type")).toBe(PAGE_TYPE);
  const named = [...page.text.matchAll(/(?:src|href|data-[a-z]+-worker)="([^"]*)"/g)];
  expect(named.map(([, url]) => url).toSorted()).toEqual(Object.values(files).toSorted());
  for (const url of Object.values(files)) {
    expect(url).toMatch(/^\/dashboard\/[a-z]+-[0-9a-f]{16}\.(js|css|svg)$/);
  }
  expect(page.text).not.toMatch(/<script(?![^>]* src=)|<style| style=| on[a-z]+=/);
});

test("the content security policy allows only members and script files", async () => {
  const apiAddresses = ["10.0.0.2:8082", "kv.example:8082", "[::1]:8083", 'x"><script>:1'];
  const { send } = testApi({ apiAddresses });
  const { headers, text } = await send("GET", "/");
  expect(headers.get("content-security-policy")).toBe(
    "default-src 'none'; script-src 'self'; worker-src 'self'; style-src 'self'; " +
      "img-src 'self'; connect-src 'self' 10.0.0.2:8082 kv.example:8082 node-1:8080; " +
      "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  );
  expect(text).toContain('data-members="10.0.0.2:8082 kv.example:8082 node-1:8080"');
  expect(headers.get("x-content-type-options")).toBe("nosniff");
});

test("each asset has its content type, a hashed name and an immutable cache header", async () => {
  const types = {
    script: "text/javascript; charset=utf-8",
    style: "text/css; charset=utf-8",
    worker: "text/javascript; charset=utf-8",
    streams: "text/javascript; charset=utf-8",
    icon: "image/svg+xml",
  } as const;
  for (const [what, path] of Object.entries(files)) {
    const { headers, status, bytes } = await send("GET", path);
    expect(status).toBe(200);
    expect(bytes.length).toBeGreaterThan(100);
    expect(headers.get("content-type")).toBe(types[what as keyof typeof types]);
    expect(headers.get("cache-control")).toBe("public, max-age=31536000, immutable");
    expect(headers.get("etag")).toBe(`"${/-([0-9a-f]+)\./.exec(path)?.[1]}"`);
  }
});

test("responds with 304 if the browser's copy is current", async () => {
  for (const path of ["/", files.script]) {
    const first = await send("GET", path);
    const tag = first.headers.get("etag") ?? "";
    const again = await send("GET", path, { headers: { "if-none-match": `"other", ${tag}` } });
    expect(again.status).toBe(304);
    expect(again.bytes.length).toBe(0);
    const changed = await send("GET", path, { headers: { "if-none-match": '"other"' } });
    expect(changed.status).toBe(200);
  }
  expect((await send("GET", "/")).headers.get("cache-control")).toBe("no-cache");
});

test("sends a gzipped asset with its own ETag if the client accepts gzip", async () => {
  const plain = await send("GET", files.script);
  const packed = await send("GET", files.script, { headers: { "accept-encoding": "br, gzip" } });
  expect(packed.headers.get("content-encoding")).toBe("gzip");
  expect(packed.headers.get("vary")).toBe("Accept-Encoding");
  expect(packed.headers.get("etag")).not.toBe(plain.headers.get("etag"));
  expect(Bun.gunzipSync(new Uint8Array(packed.bytes))).toEqual(new Uint8Array(plain.bytes));
});

test("HEAD returns the headers of GET without a body", async () => {
  for (const path of ["/", files.style]) {
    const got = await send("GET", path);
    const head = await send("HEAD", path);
    expect(head.status).toBe(200);
    expect(head.bytes.length).toBe(0);
    for (const name of ["content-type", "etag", "cache-control"]) {
      expect(head.headers.get(name)).toBe(got.headers.get(name));
    }
  }
});

test("responds with 404 for unknown assets, including those of another version", async () => {
  for (const name of ["page-0000000000000000.js", "..%2Fdocument.ts", "page.tsx"]) {
    expect((await send("GET", `/dashboard/${name}`)).status).toBe(404);
  }
  expect((await send("POST", "/")).status).toBe(405);
  expect((await send("GET", "/?theme=dark")).status).toBe(400);
});

/** URLs that appear only as namespaces or in messages, and are never requested. */
const NAMED_ONLY = ["www.w3.org", "www.eclipse.org", "github.com"];

test("the dashboard's files refer to no external host", async () => {
  const style = (await send("GET", files.style)).text;
  expect(style).not.toMatch(/@import|url\(/);
  for (const path of [files.script, files.worker, files.streams]) {
    const { text } = await send("GET", path);
    const hosts = [...text.matchAll(/(?:https?|wss?):\/\/([a-z0-9-]+(?:\.[a-z0-9-]+)+)/gi)];
    expect(
      hosts.map(([, host]) => host).filter((host) => !NAMED_ONLY.includes(host ?? "")),
    ).toEqual([]);
    expect(text).not.toMatch(/\beval\(|new Function\b/);
  }
});
