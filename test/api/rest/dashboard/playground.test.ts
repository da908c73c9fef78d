import { beforeAll, expect, test } from "bun:test";
import { testApi } from "../test-api";

const { send } = testApi();
let page: Awaited<ReturnType<typeof send>>;
// The playground is built here, because there is no timeout while the test file loads.
beforeAll(async () => {
  page = await send("GET", "/playground");
});

test("the playground may load only its own files, and connect to nothing", () => {
  expect(page.status).toBe(200);
  expect(page.headers.get("content-security-policy")).toBe(
    "default-src 'none'; script-src 'self' 'unsafe-eval'; worker-src 'self'; style-src 'self'; " +
      "img-src 'self'; connect-src 'none'; base-uri 'none'; form-action 'none'; " +
      "frame-ancestors 'none'",
  );
  expect(page.text).not.toMatch(/<script(?![^>]* src=)|<style| style=| on[a-z]+=/);
});

test("its files have relative, hashed URLs and are cached", async () => {
  const named = [...page.text.matchAll(/(?:src|href|data-[a-z]+-worker)="([^"]*)"/g)];
  expect(named.length).toBeGreaterThanOrEqual(3);
  for (const [, url = ""] of named) {
    expect(url).toMatch(/^\.\/playground\/[a-z.-]+-[0-9a-f]{16}\.(js|css|svg)$/);
    const { headers, status } = await send("HEAD", url.slice(1));
    expect(status).toBe(200);
    expect(headers.get("cache-control")).toContain("immutable");
  }
});

test("redirects the path with a trailing slash, and serves no source files", async () => {
  const { headers, status } = await send("GET", "/playground/");
  expect([status, headers.get("location")]).toEqual([302, "../playground"]);
  for (const name of ["index.html", "page.tsx", "engine/switches.ts", "..%2Fmain.ts"]) {
    expect((await send("GET", `/playground/${name}`)).status).toBe(404);
  }
  expect((await send("POST", "/playground")).status).toBe(405);
});
