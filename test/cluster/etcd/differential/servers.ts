/** Starts an empty etcd 3.5 and an empty Balsa node for a comparison. */
import { delimiter } from "node:path";
import { requires } from "../../../support/requirements";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { Cluster } from "../../harness/cluster";
import { eventually } from "../../harness/deadline";
import { freePort } from "../../harness/ports";
import { Etcd } from "../programs";
import { Comparison } from "./comparison";
import { Connection } from "./connection";

/** Earlier releases of etcd 3.5 check other permissions. */
const VERSIONS = "~3.5.30";

/**
 * Without a batch limit of 1, etcd can deny a user that has just got the role `root` until it
 * commits its batch, which takes up to 100 ms.
 */
const ETCD_FLAGS = ["--bcrypt-cost=4", "--unsafe-no-fsync", "--backend-batch-limit=1"];

/** It may come after another version on the PATH, which the other tests then use. */
const program = (process.env.PATH ?? "")
  .split(delimiter)
  .flatMap((PATH) => Bun.which("etcd", { PATH }) ?? [])
  .find((path) => {
    const [version = ""] =
      `${Bun.spawnSync([path, "--version"]).stdout}`.match(/\d+\.\d+\.\d+/) ?? [];
    return Bun.semver.satisfies(version, VERSIONS);
  });

export const hasEtcd = requires(
  program !== undefined,
  "no etcd 3.5 of at least 3.5.30 is on the PATH (etcd-server of Debian unstable)",
);

export async function withComparison(
  run: (comparison: Comparison) => Promise<void>,
): Promise<void> {
  const port = freePort();
  const etcd = new Etcd(1, [program ?? "etcd", ...ETCD_FLAGS]);
  const balsa = new Cluster({ size: 1, flags: ["--etcd", `127.0.0.1:${port}`] });
  const servers: Partial<Comparison["servers"]> = {};
  try {
    balsa.start();
    await etcd.start();
    await eventually("Balsa to be healthy", EVENT_MS_MAX, async () =>
      (await fetch(`http://127.0.0.1:${port}/health`)).ok ? true : null,
    );
    servers.etcd = new Connection(etcd.ports[0] ?? 0);
    servers.balsa = new Connection(port);
    await run(new Comparison({ etcd: servers.etcd, balsa: servers.balsa }));
  } finally {
    for (const connection of Object.values(servers)) connection.close();
    await Promise.all([balsa.dispose(), etcd.stop()]);
  }
}
