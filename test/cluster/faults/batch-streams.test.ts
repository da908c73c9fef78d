/** Programs on Node and Bun stream their calls: directly, through nginx, and through failovers. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DUPLEX_IDLE_MS } from "../../../src/client/http/duplex";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { startNginx } from "../harness/nginx";
import { isTimed } from "../harness/timing";

const folder = mkdtempSync(join(tmpdir(), "balsa-streams-"));
afterAll(() => rmSync(folder, { recursive: true }));
const bundle = join(folder, "client.mjs");
const entrypoints = [join(import.meta.dir, "../../../src/client/index.ts")];
await Bun.write(bundle, (await Bun.build({ entrypoints })).outputs[0]);

/** This many rounds send 3 MB, so the stream is replaced several times. */
const ROUNDS = 300;
const UNBUFFERED = "proxy_http_version 1.1; proxy_request_buffering off; proxy_buffering off;";

async function runProgram(runtime: string, endpoints: readonly string[], rounds = ROUNDS) {
  const program = join(import.meta.dir, "batch-stream-program.mjs");
  const child = Bun.spawn([runtime, program, bundle, endpoints.join(), `${rounds}`]);
  const { lingeredMs, ...seen } = await child.stdout.json();
  expect(seen).toEqual({ failures: [], total: rounds });
  if (isTimed) expect(lingeredMs).toBeLessThan(DUPLEX_IDLE_MS - 1_000);
}

async function requestsTo(address: string, route: string): Promise<number> {
  const metrics = await (await fetch(`http://${address}/metrics`)).text();
  const series = `balsa_http_requests_total{method="POST",route="${route}",status="200"} `;
  return Number(metrics.split(series)[1]?.split("\n")[0] ?? 0);
}

describe.each([
  ["Node", "node"],
  ["Bun", process.execPath],
])("on %s", (_, runtime) => {
  test.skipIf(!hasPrograms({ nginx: "nginx-light" })).each([
    ["with its defaults", "", false],
    ["that buffers only requests", "proxy_http_version 1.1; proxy_buffering off;", false],
    ["without buffering", UNBUFFERED, true],
  ])("no call fails through nginx %s", (_, directives, streams) =>
    withCluster({ size: 1 }, async (cluster) => {
      const address = `127.0.0.1:${cluster.node(1).apiPort}`;
      await using nginx = await startNginx(address, directives);
      await runProgram(runtime, [nginx.address]);
      const plainSets = await requestsTo(address, "/set");
      if (streams) expect(plainSets).toBeLessThan(ROUNDS / 2);
      else expect(plainSets).toBeGreaterThanOrEqual(ROUNDS);
      expect(nginx.log().filter((line) => / (413|5\d\d) \d+ "/.test(line))).toEqual([]);
    }),
  );

  test.each(["SIGTERM", "SIGKILL", "SIGSTOP"] as const)(
    "every increment counts once if the node of the stream gets %s",
    (signal) =>
      withCluster({ size: 3 }, async (cluster) => {
        const leader = await cluster.leader();
        const addresses = [leader, ...cluster.nodes].map(({ apiPort }) => `127.0.0.1:${apiPort}`);
        const done = runProgram(runtime, addresses, 2 * ROUNDS);
        const isStreaming = async () => (await requestsTo(addresses[0], "/v1/batch")) > 20 || null;
        await eventually("a stream", EVENT_MS_MAX, isStreaming);
        leader.signal(signal);
        await done;
        leader.signal("SIGCONT");
      }),
  );
});
