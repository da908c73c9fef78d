import { expect, test } from "bun:test";
import { fetchOutside } from "../../../src/platform/outside/fetch";
import { projectRoot } from "../../architecture/source";
import { credentialsOf } from "../../support/certificates";
import { runProgram } from "../../support/run-program";
import { EVENT_MS_MAX } from "../../support/timeouts";

const serve = (tls?: Bun.TLSOptions) =>
  Bun.serve({ hostname: "127.0.0.1", port: 0, tls, fetch: ({ url }) => new Response(url) });

test("verifies the certificate against the host name, not against its address", async () => {
  const { ca, cert, key } = credentialsOf({ hosts: ["right.localhost", "127.0.0.1"] });
  using server = serve({ cert, key });
  const init = { proxy: false, signal: AbortSignal.timeout(EVENT_MS_MAX), tls: { ca } } as const;
  const url = (host: string) => new URL(`https://${host}.localhost:${server.port}/path`);
  expect(await (await fetchOutside(url("right"), init)).text()).toBe(url("right").href);
  await expect(fetchOutside(url("wrong"), init)).rejects.toThrow("ALTNAME");
});

test.each(["127.0.0.1", "localhost"])("follows no redirect from %s", async (host) => {
  using other = serve();
  const fetch = () => Response.redirect(other.url.href, 307);
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  const init = { proxy: false, signal: AbortSignal.timeout(EVENT_MS_MAX) } as const;
  expect((await fetchOutside(new URL(`http://${host}:${server.port}`), init)).status).toBe(307);
});

test("leaves the server's name to the proxy of the environment", async () => {
  using proxy = serve();
  const program = `
    import { fetchOutside } from "./src/platform/outside/fetch";
    const { signal } = new AbortController();
    console.log(await (await fetchOutside(new URL("http://s3.invalid/a"), { signal })).text());`;
  const env = { http_proxy: `http://localhost:${proxy.port}` };
  const { stdout } = await runProgram([process.execPath, "-e", program], { cwd: projectRoot, env });
  expect(stdout).toContain("s3.invalid/a");
});

test.each(["127.0.0.1", "localhost"])("reaches %s without the proxy", async (host) => {
  using server = serve();
  using proxy = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("proxy") });
  const url = `http://${host}:${server.port}/a`;
  const program = `
    import { fetchOutside } from "./src/platform/outside/fetch";
    const { signal } = new AbortController();
    console.log(await (await fetchOutside(new URL("${url}"), { signal })).text());`;
  const env = { http_proxy: proxy.url.origin };
  const { stdout } = await runProgram([process.execPath, "-e", program], { cwd: projectRoot, env });
  expect(stdout).toContain(url);
});

test("sends unencoded credentials to the proxy, and never prints them", async () => {
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ headers }) => new Response(atob(headers.get("proxy-authorization")?.slice(6) ?? "")),
  });
  const program = `
    import { fetchOutside } from "./src/platform/outside/fetch";
    const { signal } = new AbortController();
    const sent = fetchOutside(new URL("http://s3.invalid/a"), { signal });
    console.log(await sent.then((response) => response.text(), (error) => error.message));`;
  const send = async (credentials: string) => {
    const env = { http_proxy: `http://${credentials}@localhost:${proxy.port}` };
    return (await runProgram([process.execPath, "-e", program], { cwd: projectRoot, env })).stdout;
  };
  expect(await send("CORP\\ann:secret")).toContain("CORP\\ann:secret");
  expect(await send("ann:5%z%40%ab%")).toContain("ann:5%z@\xab%");
  const message = await send("ann:secret#1");
  expect(message).toContain("is not a valid URL");
  expect(message).not.toContain("secret");
});
