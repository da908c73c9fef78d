/** Tests fleets of service instances that all have the same first endpoint, with default flags. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { Connection } from "../../../bench/fleet/connection";
import { Fleet, type FleetOptions } from "../../../bench/fleet/fleet";
import { TTL_MS } from "../../../bench/fleet/instance";
import { createClient } from "../../../src/client";
import { WATCH_STREAMS_MIN } from "../../../src/model/limits";
import { projectRoot } from "../../architecture/source";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { eventually, pause } from "../harness/deadline";
import { checkOutVersion, hasVersion } from "../harness/earlier-version";
import type { NodeProcess } from "../harness/node-process";
import { sized } from "../harness/size";
import { isTimed } from "../harness/timing";
import { bash } from "../harness/wrappers";

const INSTANCES = isTimed ? sized(100, 3_000) : 20;
/** The instances that use each real client. */
const CLIENTS = sized(5, 50);
const WAIT_MS = 60_000;

const clientOf = (nodes: readonly NodeProcess[]) =>
  createClient({
    endpoints: nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`),
    timeoutMs: WAIT_MS,
  });

function fleetOn(nodes: readonly NodeProcess[], groups: FleetOptions["groups"]): Fleet {
  const client = clientOf(nodes);
  return new Fleet({
    groups,
    ports: nodes.map(({ apiPort }) => apiPort),
    isShuffled: false,
    arrivalMs: sized(2_000, 10_000),
    set: (key, value) => client.set(key, value),
  });
}

test.skipIf(!hasVersion(PREVIOUS_RELEASE))(
  "a fleet gets changes and keeps its leases through a killed leader and a rolling restart",
  async () => {
    using cleanup = new DisposableStack();
    const release = checkOutVersion(PREVIOUS_RELEASE);
    cleanup.defer(() => rmSync(release, { recursive: true }));
    await withCluster({}, async (cluster) => {
      const first = await cluster.leader();
      await using fleet = fleetOn(
        [first, ...cluster.others(first)],
        [
          { driver: "http", count: INSTANCES - 2 * CLIENTS },
          { driver: { clientRoot: projectRoot }, count: CLIENTS },
          { driver: { clientRoot: release }, count: CLIENTS },
        ],
      );
      const expectServed = async () => {
        await fleet.changeConfig();
        await fleet.changeServices();
        expect(await fleet.waitUntilServed(WAIT_MS)).toMatchObject({ leasesLost: 0 });
      };
      await fleet.start();
      await fleet.waitUntilServed(WAIT_MS);
      await expectServed();

      const leader = await cluster.leader();
      await leader.kill();
      await expectServed();
      leader.start();
      await cluster.catchesUp(leader);
      for (const node of cluster.nodes) {
        expect(await node.stop()).toBe(0);
        node.start();
        await cluster.catchesUp(node);
        await expectServed();
      }

      // A new leader extends all leases, so missing renewals show only after a whole TTL.
      await pause(1.2 * TTL_MS);
      await expectServed();
      const client = clientOf(cluster.nodes);
      const last = await client.set("services/end", true);
      const deleted = [];
      for await (const { events, revision } of client.watch({ prefix: "services/", from: 1 })) {
        deleted.push(...events.filter(({ type }) => type !== "set"));
        if (revision >= last.revision) break;
      }
      expect(deleted).toEqual([]);
    });
  },
  5 * WAIT_MS,
);

test(
  "a node with few open files refuses watches, and the status of every node reports that",
  () =>
    withCluster({ wrapper: () => bash('ulimit -n 1900; exec "$@"') }, async (cluster) => {
      using connections = new DisposableStack();
      const watch = () =>
        new Promise<string>((resolve) => {
          const connection = new Connection(cluster.node(1).apiPort);
          connections.defer(() => connection.close());
          connection.onData = (bytes) => resolve(`${bytes}`);
          connection.write("GET /v1/watch?key=k&timeout=60s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
        });
      await Promise.all(Array.from({ length: WATCH_STREAMS_MIN }, watch));
      expect(await watch()).toStartWith("HTTP/1.1 429");
      const warning =
        "Warning: on node 1, watches are refused, because the budget for watch streams is " +
        "exhausted: 1024 of 1024 in use";
      for (const node of cluster.nodes) {
        await eventually("the warning", WAIT_MS, async () => {
          expect((await balsa([node], ["status"])).out).toContain(warning);
        });
      }
    }),
  3 * WAIT_MS,
);
