/** Tests fleets on nodes with TLS, client certificates, an account and otherwise default flags. */
import { expect, test } from "bun:test";
import { type Driver, Fleet, type FleetOptions } from "../../../bench/fleet/fleet";
import { TTL_MS } from "../../../bench/fleet/instance";
import { addFleetAccount, runOutages } from "../../../bench/fleet/outages";
import { Relay } from "../../../bench/fleet/relay";
import { Lab } from "../../../bench/lab";
import { balsaCluster } from "../../../bench/peers/balsa";
import { portOf } from "../../../bench/peers/cluster";
import { projectRoot } from "../../architecture/source";
import { pause } from "../harness/deadline";
import { EXECUTABLE } from "../harness/executable";
import { isFullSize, sized } from "../harness/size";
import { isTimed } from "../harness/timing";

const INSTANCES = sized(24, 2_000);
/** The instances that use the real client on each runtime. */
const CLIENTS = sized(3, 25);
const INSTANCE_CONNECTIONS_MAX = 12;
const WAIT_MS = 120_000;
const ON_BUN: Driver = { clientRoot: projectRoot };
const ON_NODE: Driver = { clientRoot: projectRoot, isOnNode: true };

const createLab = () => new Lab(0, true, console.log);
const secureCluster = (folder: string) => balsaCluster(EXECUTABLE, folder, { isSecure: true });

const FLEETS: Record<string, FleetOptions["groups"]> = {
  "HTTP API": [
    { driver: "http", count: INSTANCES - 2 * CLIENTS },
    { driver: ON_NODE, count: CLIENTS },
    { driver: ON_BUN, count: CLIENTS },
  ],
  "etcd port": [{ driver: "etcd", count: INSTANCES }],
};

test.each(Object.entries(FLEETS))(
  "a fleet on the %s is served after its arrival, a killed leader and a full restart",
  async (api, groups) => {
    await using lab = createLab();
    const cluster = await lab.start(secureCluster);
    const { instanceKiB, recoveries } = await runOutages(
      cluster,
      groups,
      isFullSize ? undefined : 0,
    );
    lab.record(`${INSTANCES} instances, ${api}, at rest`, "balsa", 0, { instanceKiB });
    // Times depend on the machine, so they are only reported.
    for (const [event, recovery] of Object.entries(recoveries)) {
      lab.record(`${INSTANCES} instances, ${api}, ${event}`, "balsa", 0, recovery);
    }
    for (const [event, { instanceConnections }] of Object.entries(recoveries)) {
      if (isTimed) expect(instanceConnections, event).toBeLessThanOrEqual(INSTANCE_CONNECTIONS_MAX);
    }
    expect(recoveries["full restart"].leasesLost).toBe(0);
    expect(recoveries["full restart"].instanceConnections).toBeGreaterThanOrEqual(1);
  },
  6 * WAIT_MS,
);

const COMPARED_INSTANCES = 12;

if (isTimed) {
  // The reference is Node, because on Bun the clients of a process share the connections of
  // `fetch`.
  test.each([0, 3_000])(
    "with handshakes delayed by %d ms, the imitation connects about as often as the real client",
    async (holdMs) => {
      await using lab = createLab();
      const cluster = await lab.start(secureCluster);
      // Both are in one fleet, so that a slow machine delays them equally.
      const [imitated, real] = (["http", ON_NODE] as const).map((driver) => {
        const relays = cluster.nodes.map(({ url }) =>
          lab.resources.use(new Relay(portOf(url), holdMs)),
        );
        const accepted = () => relays.reduce((sum, relay) => sum + relay.accepted, 0);
        const ports = relays.map(({ port }) => port);
        return { accepted, count: COMPARED_INSTANCES, driver, ports, relays };
      });
      await using fleet = new Fleet({
        ...(await addFleetAccount(cluster)),
        groups: [imitated, real],
        ports: [],
        isShuffled: true,
        arrivalMs: TTL_MS / 3,
      });
      const expectSimilarCounts = async () => {
        await fleet.waitUntilServed(WAIT_MS);
        await pause(TTL_MS / 2);
        const { connections } = await fleet.waitUntilServed(WAIT_MS);
        console.log(`connections: ${imitated.accepted()} imitated, ${real.accepted()} real`);
        expect(imitated.accepted() / real.accepted()).toBeWithin(0.75, 1.33);
        expect(connections / (imitated.accepted() + real.accepted())).toBeWithin(0.9, 1.1);
      };
      await fleet.start();
      await expectSimilarCounts();
      for (const relay of [...imitated.relays, ...real.relays]) relay.closeConnections();
      await fleet.markOutage();
      await expectSimilarCounts();
    },
    4 * WAIT_MS,
  );
}
