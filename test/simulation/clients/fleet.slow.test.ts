/**
 * The cost of a fleet grows linearly with its size. Each instance has a real client, and follows
 * the manual: it registers, mirrors the configuration, and watches its service.
 */
import { drainMicrotasks } from "bun:jsc";
import { expect, test } from "bun:test";
import { ClientNetwork, simulate } from "../../../src/simulation";
import { ChangeReader } from "../../../src/store/kv/change-reader";
import { replace } from "../../checker/mutants/mutant";
import { inspect } from "../../support/inspect";

const FLEET_SIZE = 20;
const SERVICE_SIZE = 5;
/** It is fixed, because it sets the gap between the listing of an instance and its watch. */
const ARRIVAL_INTERVAL_MS = 5;
const GAP_CHANGES = 5_000;

class Fleet {
  readonly sim = simulate({
    ...{ seed: 1, nodes: 3, storeLimits: {} },
    timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 },
    compaction: { snapshotIntervalMs: 300_000, snapshotEntries: 100_000 },
  });
  readonly errors = [];
  readonly onError = (error) => this.errors.push(error);
  readonly network = new ClientNetwork(this.sim.cluster, { onInternalError: this.onError });
  readonly operator = this.network.addHost("operator").createClient();
  readonly instances = [];
  counts = { requests: 0, scanned: 0 };
  version = 0;

  async start(position: number): Promise<void> {
    const name = `host-${this.network.hosts.length}`;
    const host = this.network.addHost(name);
    const { fetch } = host.surroundings;
    host.surroundings.fetch = (...args) => {
      this.counts.requests++;
      return fetch(...args);
    };
    const client = host.createClient();
    const prefix = `services/${Math.floor(position / SERVICE_SIZE)}/`;
    const instance = { host, prefix, key: prefix + name, peers: new Set() };
    this.instances[position] = instance;
    await client.register(instance.key, name);
    instance.config = await client.mirror("config/");
    for await (const { events } of client.watch({ prefix, initial: true })) {
      for (const { key, type } of events) instance.peers[type === "set" ? "add" : "delete"](key);
    }
  }

  run(ms: number): void {
    const untilMs = this.sim.nowMs + ms;
    do drainMicrotasks();
    while (this.sim.cluster.step(untilMs));
    this.sim.run(untilMs - this.sim.nowMs);
  }

  /** Checks that every instance is up to date after `ms`, and takes the counts. */
  settle(ms: number) {
    this.operator.set("config/version", ++this.version).catch(this.onError);
    this.run(ms);
    expect(this.errors).toEqual([]);
    const services = Map.groupBy(this.instances, ({ prefix }) => prefix);
    for (const { config, peers, prefix } of this.instances) {
      expect(config.get("version")).toBe(this.version);
      expect(peers).toEqual(new Set(services.get(prefix).map(({ key }) => key)));
    }
    const { counts } = this;
    this.counts = { requests: 0, scanned: 0 };
    return counts;
  }
}

function measure(size: number) {
  const fleet = new Fleet();
  const { instances, onError, operator, sim } = fleet;
  using cleanup = new DisposableStack();
  cleanup.defer(() => fleet.network.close());
  cleanup.defer(
    replace(
      ChangeReader.prototype,
      "keyAt",
      (keyAt) =>
        function (position) {
          fleet.counts.scanned++;
          return keyAt.call(this, position);
        },
    ),
  );
  const replaceAll = () => {
    for (let position = 0; position < size; position++) {
      instances[position]?.host.kill();
      fleet.start(position).catch(onError);
      fleet.run(ARRIVAL_INTERVAL_MS);
    }
  };
  sim.leader();
  sim.run(1_000);
  replaceAll();
  const start = fleet.settle(3_000);

  for (const { host } of instances) {
    host.pause();
    host.resetConnections();
  }
  const then = Array.from({ length: 100 }, (_, at) => ({ set: `${"ad"[at % 2]}/${at}`, value: 1 }));
  for (let count = 0; count < GAP_CHANGES; count += 100) operator.txn({ then }).catch(onError);
  fleet.run(1_000);
  for (const { host } of instances) host.resume();
  const gap = fleet.settle(3_000);

  const watchesOf = (node) => inspect(node).watches.count;
  sim.kill(sim.nodes.toSorted((a, b) => watchesOf(b) - watchesOf(a))[0]);
  const kill = fleet.settle(5_000);

  replaceAll();
  return { start, gap, kill, deploy: fleet.settle(13_000) };
}

test("ten times the fleet costs at most 15 times the requests and scanned changes", () => {
  const [small, large] = [FLEET_SIZE, 10 * FLEET_SIZE].map(measure);
  for (const [event, counts] of Object.entries(large)) {
    for (const [name, count] of Object.entries(counts)) {
      expect(count, `${name} of the ${event}`).toBeWithin(1, 15 * small[event][name] + 1);
    }
  }
  const scannedPerInstance = (large.gap.scanned - small.gap.scanned) / (9 * FLEET_SIZE);
  expect(scannedPerInstance).toBeWithin(1, GAP_CHANGES / 10);
});
