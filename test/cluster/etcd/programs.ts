/** Runs a scenario on etcd or on Balsa, for the tests of third-party programs. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

const HEALTH_MS_MAX = 3_000;

export async function untilHealthy(ports: readonly number[]): Promise<void> {
  await eventually("all members to be healthy", EVENT_MS_MAX, async () => {
    // A member of etcd that is starting accepts a connection, but does not respond.
    const signal = AbortSignal.timeout(HEALTH_MS_MAX);
    const check = (port: number) => fetch(`http://127.0.0.1:${port}/health`, { signal });
    const health = await Promise.all(ports.map(check));
    return health.every(({ ok }) => ok) ? true : null;
  });
}

/** An etcd cluster. */
export class Etcd {
  readonly ports: readonly number[];
  readonly #folder = mkdtempSync(join(tmpdir(), "balsa-etcd-"));
  readonly #members: Bun.Subprocess[] = [];
  readonly #flags: string[][] = [];

  /** `command` is the program, with any further flags. */
  constructor(
    size = 1,
    private readonly command: readonly string[] = ["etcd"],
  ) {
    this.ports = Array.from({ length: size }, freePort);
  }

  /** It starts empty, or from a snapshot. */
  async start(snapshot?: string): Promise<void> {
    const urlAt = (port: number) => `http://127.0.0.1:${port}`;
    const peers = this.ports.map(() => urlAt(freePort()));
    const cluster = peers.map((peer, at) => `node-${at + 1}=${peer}`).join(",");
    for (const [at, peer] of peers.entries()) {
      const [name, client] = [`node-${at + 1}`, urlAt(this.ports[at] ?? 0)];
      const member = [
        ...["--name", name, "--data-dir", join(this.#folder, name), "--initial-cluster", cluster],
        ...["--initial-advertise-peer-urls", peer],
      ];
      if (snapshot !== undefined)
        await Bun.$`etcdctl snapshot restore ${snapshot} ${member}`.quiet();
      this.#flags[at] = [
        ...member,
        ...["--listen-client-urls", client, "--advertise-client-urls", client],
        ...["--listen-peer-urls", peer],
      ];
      this.startMember(at);
    }
    await untilHealthy(this.ports);
  }

  /** Does nothing if the member is running. */
  startMember(at: number): void {
    const member = this.#members[at];
    if (member?.exitCode === null && member.signalCode === null) return;
    const command = [...this.command, ...(this.#flags[at] ?? [])];
    this.#members[at] = Bun.spawn(command, { stdio: ["ignore", "ignore", "ignore"] });
  }

  async stopMember(at: number, signal: NodeJS.Signals): Promise<void> {
    this.#members[at]?.kill(signal);
    await this.#members[at]?.exited;
  }

  async killLeader(): Promise<void> {
    for (const [at, port] of this.ports.entries()) {
      const url = `http://127.0.0.1:${port}/v3/maintenance/status`;
      const { header, leader } = await (await fetch(url, { method: "POST", body: "{}" })).json();
      if (header.member_id !== leader) continue;
      this.#members[at]?.kill("SIGKILL");
      return;
    }
    throw new Error("no member of etcd says that it leads");
  }

  /** Stops the members cleanly, and returns the path of the first one's database. */
  async shutDown(): Promise<string> {
    for (const member of this.#members) member.kill("SIGTERM");
    await Promise.all(this.#members.map((member) => member.exited));
    return join(this.#folder, "node-1/member/snap/db");
  }

  async stop(): Promise<void> {
    for (const member of this.#members) member.kill("SIGKILL");
    await Promise.all(this.#members.map((member) => member.exited));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Three nodes with etcd's API. */
export interface Store {
  readonly name: "Balsa" | "etcd";
  readonly ports: readonly number[];
  killLeader(): Promise<void>;
  /** Stops the node with `ports[at]` cleanly. */
  stop(at: number): Promise<unknown>;
  kill(at: number): Promise<void>;
  /** Starts that node, unless it is running. */
  start(at: number): void;
}

export async function onBalsa(
  scenario: (store: Store) => Promise<void>,
  flags: readonly string[] = [],
): Promise<void> {
  const ports = [freePort(), freePort(), freePort()];
  const flagsOf = (id: number) => ["--etcd", `127.0.0.1:${ports[id - 1]}`];
  await withCluster({ flags, flagsOf }, (cluster) => {
    return scenario({
      name: "Balsa",
      ports,
      killLeader: async () => (await cluster.leader()).kill(),
      stop: (at) => cluster.node(at + 1).stop(),
      kill: (at) => cluster.node(at + 1).kill(),
      start(at) {
        if (!cluster.node(at + 1).isRunning) cluster.node(at + 1).start();
      },
    });
  });
}

export async function onEtcd(scenario: (store: Store) => Promise<void>): Promise<void> {
  const etcd = new Etcd(3);
  try {
    await etcd.start();
    await scenario({
      name: "etcd",
      ports: etcd.ports,
      killLeader: () => etcd.killLeader(),
      stop: (at) => etcd.stopMember(at, "SIGTERM"),
      kill: (at) => etcd.stopMember(at, "SIGKILL"),
      start: (at) => etcd.startMember(at),
    });
  } finally {
    await etcd.stop();
  }
}
