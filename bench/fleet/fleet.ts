/** Controls a fleet of service instances in other processes, for a benchmark or a test. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { killOnExit, withoutTuning } from "../peers/daemon";
import { type ClientTls, servicePrefixes, versionValue, wallMs } from "./instance";
import { Relay } from "./relay";

/** A light imitation of a client, or the real client of a checkout of Balsa. */
export type Driver = "http" | "etcd" | { readonly clientRoot: string; readonly isOnNode?: boolean };

interface Group {
  readonly driver: Driver;
  readonly count: number;
  /** Replaces the ports of the fleet. */
  readonly ports?: readonly number[];
}

export interface FleetOptions {
  readonly groups: readonly Group[];
  /** The client ports of the nodes, on the loopback address. */
  readonly ports: readonly number[];
  /** Without it, all instances start with the first port. */
  readonly isShuffled: boolean;
  /** The instances start evenly over this time. */
  readonly arrivalMs: number;
  readonly tls?: ClientTls | undefined;
  readonly set: (key: string, value: string) => Promise<unknown>;
}

/** The instances of one process. `size` is that of the whole fleet. */
export interface Shard extends Pick<FleetOptions, "arrivalMs" | "isShuffled" | "ports" | "tls"> {
  readonly driver: Driver;
  readonly ids: readonly number[];
  readonly size: number;
}

export interface Command {
  readonly configVersion: number;
  readonly serviceVersion: number;
  /** An instance is served only if its lease was confirmed after this time; see `wallMs`. */
  readonly outageAtMs: number;
  readonly gap?: "begin" | "end" | undefined;
}

export interface Census {
  /** The instances that are registered, have both watches open, and have the latest changes. */
  readonly served: number;
  readonly leasesLost: number;
  /** The TCP connections that nodes have accepted. Those of real clients count only with TLS. */
  readonly connections: number;
  /** When an instance last received a new version; see `wallMs`. */
  readonly changedAtMs: number;
}

/** An instance has up to four file descriptors. */
const SHARD_SIZE_MAX = 4_000;
const CONFIG_KEYS = 20;
const POLL_MS = 100;

/** Node cannot resolve imports without an extension. Returns the path of the bundle. */
export async function bundleForNode(entry: string, cleanup: DisposableStack): Promise<string> {
  const outdir = mkdtempSync(join(tmpdir(), "balsa-fleet-"));
  cleanup.defer(() => rmSync(outdir, { recursive: true }));
  await Bun.build({ entrypoints: [entry], naming: "bundle.mjs", outdir, target: "node" });
  return join(outdir, "bundle.mjs");
}

async function commandOf(shard: Shard, cleanup: DisposableStack): Promise<string[]> {
  const { driver } = shard;
  const [program, json] = [join(import.meta.dir, "program.ts"), JSON.stringify(shard)];
  if (typeof driver === "string") return [process.execPath, program, json];
  const client = join(driver.clientRoot, "src/client/index.ts");
  if (!driver.isOnNode) return [process.execPath, program, json, client];
  return [
    "node",
    await bundleForNode(program, cleanup),
    json,
    await bundleForNode(client, cleanup),
  ];
}

function startShard(command: string[]) {
  const child = Bun.spawn(command, {
    env: withoutTuning(process.env),
    stdio: ["pipe", "pipe", "inherit"],
  });
  killOnExit(child);
  const lines = createInterface({ input: Readable.from(child.stdout) })[Symbol.asyncIterator]();
  return { child, lines };
}

export class Fleet implements AsyncDisposable {
  readonly size: number;
  readonly #shards: ReturnType<typeof startShard>[] = [];
  readonly #versions = { configVersion: 0, serviceVersion: 0 };
  readonly #relays: Relay[] = [];
  readonly #cleanup = new DisposableStack();
  #outageAtMs = 0;

  constructor(private readonly options: FleetOptions) {
    this.size = options.groups.reduce((sum, { count }) => sum + count, 0);
  }

  /** Writes the configuration, and lets the instances begin to arrive. */
  async start(): Promise<void> {
    const { arrivalMs, groups, isShuffled, set, tls } = this.options;
    for (let key = 1; key < CONFIG_KEYS; key++) await set(`config/${key}`, "x".repeat(100));
    await this.changeConfig();
    await this.changeServices();
    const commands: string[][] = [];
    let nextId = 0;
    for (const { count, driver, ports: targets = this.options.ports } of groups) {
      const ports = tls && typeof driver !== "string" ? this.#startRelays(targets) : targets;
      for (let left = count; left > 0; left -= SHARD_SIZE_MAX) {
        const ids = Array.from({ length: Math.min(left, SHARD_SIZE_MAX) }, () => nextId++);
        const shard = { arrivalMs, driver, ids, isShuffled, ports, size: this.size, tls };
        commands.push(await commandOf(shard, this.#cleanup));
      }
    }
    this.#shards.push(...commands.map(startShard));
  }

  #startRelays(targets: readonly number[]): readonly number[] {
    const relays = targets.map((port) => this.#cleanup.use(new Relay(port)));
    this.#relays.push(...relays);
    return relays.map(({ port }) => port);
  }

  /** From now on, an instance is served only after a renewal and a new change on both watches. */
  async markOutage(): Promise<void> {
    this.#outageAtMs = wallMs();
    await Promise.all([this.changeConfig(), this.changeServices()]);
  }

  async changeConfig(): Promise<void> {
    await this.options.set("config/version", versionValue(++this.#versions.configVersion));
  }

  /** Changes one key in each service. */
  async changeServices(): Promise<void> {
    const value = versionValue(++this.#versions.serviceVersion);
    await Promise.all(
      servicePrefixes(this.size).map((prefix) => this.options.set(`${prefix}version`, value)),
    );
  }

  /** Closes all watches while `work` runs. They then resume at their revisions. */
  async withoutWatches(work: () => Promise<void>): Promise<void> {
    await this.#send("begin");
    await work();
    await this.#send("end");
  }

  /** Waits until every instance is served. Throws after `timeoutMs`. */
  async waitUntilServed(timeoutMs: number): Promise<Census> {
    const endMs = performance.now() + timeoutMs;
    for (;;) {
      await Bun.sleep(POLL_MS);
      const census = await this.#send();
      const { leasesLost, served } = census;
      if (served === this.size) return census;
      if (performance.now() < endMs) continue;
      throw new Error(`${served} of ${this.size} instances are served; ${leasesLost} leases lost`);
    }
  }

  async #send(gap?: Command["gap"]): Promise<Census> {
    const command: Command = { ...this.#versions, gap, outageAtMs: this.#outageAtMs };
    const counts = this.#shards.map(async ({ child, lines }): Promise<Census> => {
      child.stdin.write(`${JSON.stringify(command)}\n`);
      await child.stdin.flush();
      const line = await lines.next();
      if (line.done) throw new Error(`the fleet program exited with ${await child.exited}`);
      return JSON.parse(line.value);
    });
    const sum = (await Promise.all(counts)).reduce((total, census) => ({
      served: total.served + census.served,
      leasesLost: total.leasesLost + census.leasesLost,
      connections: total.connections + census.connections,
      changedAtMs: Math.max(total.changedAtMs, census.changedAtMs),
    }));
    const relayed = this.#relays.reduce((total, { accepted }) => total + accepted, 0);
    return { ...sum, connections: sum.connections + relayed };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#shards) child.kill("SIGKILL");
    await Promise.all(this.#shards.map(({ child }) => child.exited));
    this.#cleanup.dispose();
  }
}
