/** A program makes far more calls at once than a cluster can process at a time. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { REQUESTS_MAX } from "../../../src/client/model/limits";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, STEADY_LEADER, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { isTimed } from "../harness/timing";

const CALLS = isTimed ? 100_000 : 20_000;
const TEST_MS = 360_000;

/** Lists the followers first. */
async function endpointsOf(cluster: Cluster): Promise<string[]> {
  const leader = await cluster.leader();
  const nodes = [...cluster.nodes.filter((node) => node !== leader), leader];
  return nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
}

test.each([
  ["Node", "node"],
  ["Bun", process.execPath],
])(
  `on %s, ${CALLS} concurrent calls succeed on few sockets, and a lock is kept`,
  (name, runtime) =>
    withCluster({ flags: STEADY_LEADER }, async (cluster) => {
      const entrypoints = [join(projectRoot, "src/client/index.ts")];
      const { outputs } = await Bun.build({ entrypoints, target: "browser" });
      const bundle = join(cluster.folder, "client.mjs");
      await Bun.write(bundle, outputs[0]);
      const program = join(import.meta.dir, "call-flood-program.mjs");
      const endpoints = await endpointsOf(cluster);
      await using child = Bun.spawn([runtime, program, bundle, `${CALLS}`, ...endpoints], {
        stderr: "pipe",
      });
      expect(await child.stderr.text()).toBe("");
      const { settledBeforeRenewal, socketsMax, ...outcome } = await child.stdout.json();
      console.log(`${name} had at most ${socketsMax} sockets`);
      expect(outcome).toEqual({ failures: [], counter: 0.1 * CALLS, keys: 0.49 * CALLS });
      if (isTimed) expect(settledBeforeRenewal).toBeLessThan(CALLS / 4);
      // Connections to an endpoint stay open for a while after the client has moved on.
      expect(socketsMax).toBeLessThanOrEqual(endpoints.length * (REQUESTS_MAX + 16));
    }),
  TEST_MS,
);

test("a client that starts at a follower writes to the leader, also after a transfer", () =>
  withCluster({ flags: STEADY_LEADER }, async (cluster) => {
    let writtenTo = "";
    const observed = (url: string, init: RequestInit) => {
      if (url.includes("/set?")) writtenTo = new URL(url).host;
      return fetch(url, init);
    };
    const endpoints = await endpointsOf(cluster);
    const client = createClient({ endpoints, surroundings: { fetch: observed } });
    for (const isTransferred of [false, true]) {
      if (isTransferred) await client.transferLeadership();
      const leader = (await endpointsOf(cluster)).at(-1);
      await eventually("a write at the leader", EVENT_MS_MAX, async () => {
        await client.set("a", 1);
        return writtenTo === leader || null;
      });
    }
  }));
