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

const INSTANCES = sized(100, 2_000);
/** The instances that use the real client on each runtime. */
const CLIENTS = sized(5, 25);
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
    const { recoveries } = await runOutages(cluster, groups, isFullSize ? undefined : 0);
    // Times and lost leases depend on the machine, so they are only reported.
    for (const [event, recovery] of Object.entries(recoveries)) {
      lab.record(`${INSTANCES} instances, ${api}, ${event}`, "balsa", 0, recovery);
    }
    for (const [event, { instanceConnections }] of Object.entries(recoveries)) {
      expect(instanceConnections, event).toBeLessThanOrEqual(INSTANCE_CONNECTIONS_MAX);
    }
    expect(recoveries["full restart"].instanceConnections).toBeGreaterThanOrEqual(1);
  },
  6 * WAIT_MS,
);

/** Returns the connections per instance for an arrival, and after all connections have broken. */
async function countConnections(driver: Driver, holdMs: number): Promise<readonly number[]> {
  await using lab = createLab();
  const cluster = await lab.start(secureCluster);
  const relays = cluster.nodes.map(({ url }) => lab.resources.use(new Relay(portOf(url), holdMs)));
  await using fleet = new Fleet({
    ...(await addFleetAccount(cluster)),
    groups: [{ driver, count: 12 }],
    ports: relays.map(({ port }) => port),
    isShuffled: true,
    arrivalMs: 1_000,
  });
  const count = async () => {
    await fleet.waitUntilServed(WAIT_MS);
    await pause(TTL_MS / 2);
    const { connections } = await fleet.waitUntilServed(WAIT_MS);
    const accepted = relays.reduce((sum, relay) => sum + relay.accepted, 0);
    expect(connections / accepted, "the fleet's own count").toBeWithin(0.9, 1.1);
    return accepted / fleet.size;
  };
  await fleet.start();
  const arrival = await count();
  for (const relay of relays) relay.closeConnections();
  await fleet.markOutage();
  return [arrival, (await count()) - arrival];
}

// The reference is Node, because on Bun the clients of a process share the connections of `fetch`.
test.each([0, 3_000])(
  "with handshakes delayed by %d ms, the imitation connects about as often as the real client",
  async (holdMs) => {
    const [imitated, real] = await Promise.all([
      countConnections("http", holdMs),
      countConnections(ON_NODE, holdMs),
    ]);
    console.log(`connections per instance: ${JSON.stringify({ imitated, real })}`);
    for (const [at, count] of real.entries()) expect(imitated[at] / count).toBeWithin(0.75, 1.33);
  },
  4 * WAIT_MS,
);
