/**
 * Prints where `fetch` and `findProxy` send each URL for each value of `no_proxy`. It runs in the
 * network namespace of `proxy-fetch.test.ts`, in which every host is local.
 */
import { findProxy } from "../../src/base/proxy";

const [urls, values]: string[][] = JSON.parse(process.argv[2]);
for (const port of [80, 8080]) {
  Bun.serve({ hostname: "::", port, fetch: () => new Response("direct") });
}
const proxy = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("proxy") });
process.env.http_proxy = proxy.url.origin;

const byFetch: Record<string, string> = {};
const byRules: Record<string, string> = {};
for (const value of values) {
  process.env.no_proxy = value;
  for (const url of urls) {
    const name = `${url} with no_proxy=${value}`;
    byFetch[name] = await (await fetch(url)).text();
    byRules[name] = findProxy(process.env, url) === null ? "direct" : "proxy";
  }
}
await Bun.write(Bun.stdout, JSON.stringify({ byFetch, byRules }));
process.exit(0);
