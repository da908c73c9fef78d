/** Disks of a few MiB, which need root. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requires } from "../../support/requirements";
import { type Cluster, type ClusterOptions, withCluster } from "./cluster";
import type { NodeProcess } from "./node-process";

const mount = (...args: readonly string[]) =>
  Bun.spawnSync(["mount", "-t", "tmpfs", ...args], { stderr: "ignore" }).success;

const canMount = () => {
  const probe = mkdtempSync(join(tmpdir(), "balsa-mount-"));
  const mounted = mount("-o", "size=1m", "balsa-test", probe);
  if (mounted) Bun.spawnSync(["umount", probe]);
  rmSync(probe, { recursive: true });
  return mounted;
};

/** Whether this process can mount file systems. */
export const mayMount = requires(canMount(), "mounting a small disk needs root");

/** Resizes the node's disk, for example to `size=28m`. Returns false on failure. */
export const resizeDisk = ({ options }: NodeProcess, size: string): boolean =>
  mount("-o", `remount,${size}`, "balsa-test", options.dataDirectory);

/** Gives the nodes of `ids` a disk of `size` each while `scenario` runs. */
export async function withSmallDisks(
  {
    ids,
    size,
    ...options
  }: Pick<ClusterOptions, "flags" | "wrapper"> & {
    readonly ids: readonly number[];
    readonly size: string;
  },
  scenario: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "balsa-disks-"));
  const disks = ids.map((id) => join(root, `${id}`));
  try {
    for (const disk of disks) {
      mkdirSync(disk);
      if (!mount("-o", size, "balsa-test", disk)) throw new Error(`cannot mount ${disk}`);
    }
    const dataDirectory = (id: number, folder: string) =>
      join(ids.includes(id) ? root : folder, `${id}`);
    await withCluster({ ...options, dataDirectory }, scenario);
  } finally {
    for (const disk of disks) Bun.spawnSync(["umount", disk], { stderr: "ignore" });
    rmSync(root, { recursive: true, force: true });
  }
}
