/** Runs a scenario on etcd or on Balsa, for the tests of third-party programs. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

/** An etcd cluster. */
export class Etcd {
  readonly ports: readonly number[];
  readonly #folder = mkdtempSync(join(tmpdir(), "balsa-etcd-"));
  readonly #members: Bun.Subprocess[] = [];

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
      const flags = [
        ...member,
        ...["--listen-client-urls", client, "--advertise-client-urls", client],
        ...["--listen-peer-urls", peer],
      ];
      this.#members.push(
        Bun.spawn([...this.command, ...flags], { stdio: ["ignore", "ignore", "ignore"] }),
      );
    }
    await eventually("etcd to be healthy", EVENT_MS_MAX, async () => {
      const health = await Promise.all(this.ports.map((port) => fetch(`${urlAt(port)}/health`)));
      return health.every(({ ok }) => ok) ? true : null;
    });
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
}

export async function onBalsa(scenario: (store: Store) => Promise<void>): Promise<void> {
  const ports = [freePort(), freePort(), freePort()];
  const flagsOf = (id: number) => ["--etcd", `127.0.0.1:${ports[id - 1]}`];
  await withCluster({ flagsOf }, (cluster) => {
    const killLeader = async () => (await cluster.leader()).kill();
    return scenario({ name: "Balsa", ports, killLeader });
  });
}

export async function onEtcd(scenario: (store: Store) => Promise<void>): Promise<void> {
  const etcd = new Etcd(3);
  try {
    await etcd.start();
    await scenario({ name: "etcd", ports: etcd.ports, killLeader: () => etcd.killLeader() });
  } finally {
    await etcd.stop();
  }
}
