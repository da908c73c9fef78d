/** A cluster with a probe in each node, which serves rounds of calls through changes of leader. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { TIMEOUT_MS_DEFAULT } from "../../../../src/model/limits";
import { until } from "../../../support/until";
import type { Cluster } from "../../harness/cluster";
import { pause } from "../../harness/deadline";
import { createSecureCluster } from "../../harness/secure-cluster";
import { preloading } from "../../harness/wrappers";
import { clientOf, httpClient, type Target } from "./connections";
import { runRound } from "./round";

export const ROUNDS_PER_CYCLE = 4;
const RETRYING = { retriesErrors: true, intervalMs: 100 };

/** Node 1 serves all calls, and is the one that is measured. */
export function createCluster(etcdPort: number, probe: string, environment = {}): Cluster {
  return createSecureCluster({
    flags: (folder) => ["--election-timeout", "3s", "--audit-log", join(folder, "audit")],
    flagsOf: (id) => (id === 1 ? ["--etcd", `127.0.0.1:${etcdPort}`] : []),
    // Some of the lowered bounds must be equal on all nodes.
    wrapper: (_, folder) =>
      preloading(join(import.meta.dir, probe), {
        ...environment,
        PROBE_FILE: join(folder, "probe"),
      }),
  });
}

export async function enableAccounts(anonymous: Target): Promise<Target> {
  await clientOf(anonymous).set("round", 0);
  const { administrator } = await clientOf(anonymous).accounts.enable();
  const target = { ...anonymous, token: administrator?.token ?? "" };
  // etcd's API enables authentication only if this account exists.
  const { accounts } = clientOf(target);
  await accounts.setRole("root", {});
  await accounts.add({ name: "root", roles: ["root"] });
  return target;
}

/** Node 1 serves as a follower, loses its leader, and serves as the leader. */
export async function runCycle(cluster: Cluster, target: Target, cycle: number): Promise<void> {
  const { call } = httpClient(target);
  const elect = (to: number) =>
    until(() => call("POST /v1/cluster/transfer-leadership", { to }), RETRYING);
  let round = cycle * ROUNDS_PER_CYCLE;
  const serve = async (isLeader: boolean) => {
    for (let count = 0; count < ROUNDS_PER_CYCLE / 2; count++)
      await runRound(target, round++, isLeader);
  };
  await elect(3);
  await serve(false);
  await cluster.node(3).kill();
  await elect(1);
  await serve(true);
  cluster.node(3).start();
  await until(() => httpClient(target, cluster.node(3).apiPort).call("GET /v1/kv"), RETRYING);
}

/** Waits until abandoned requests have timed out, and all keys and leases have expired. */
export async function settle(target: Target): Promise<void> {
  await pause(TIMEOUT_MS_DEFAULT);
  const client = clientOf(target);
  const isEmpty = async () =>
    (await client.count()) + (await client.leases.list()).items.length === 0;
  await until(isEmpty, RETRYING);
}

export async function readProbe<Reading>(cluster: Cluster, id: number): Promise<Reading> {
  const file = join(cluster.folder, "probe");
  rmSync(file, { force: true });
  cluster.node(id).signal("SIGUSR2");
  await until(() => existsSync(file), RETRYING);
  return Bun.file(file).json();
}
