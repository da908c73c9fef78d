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
