/**
 * `npm run test:kubernetes` builds the image, and runs this folder's tests in network, mount and
 * PID namespaces of their own. When the tests exit, the kernel kills everything that they started.
 * Arguments such as `-t NAME` go to `bun test`.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exitOnHelp } from "../../scripts/usage";
import { projectRoot } from "../architecture/source";
import { hasVersion } from "../cluster/harness/earlier-version";
import { hasPrograms, requires } from "../support/requirements";
import { buildImages, RELEASE } from "./images";

const DEBIAN = {
  buildah: "buildah",
  busybox: "busybox-static",
  containerd: "containerd",
  dnsmasq: "dnsmasq-base",
  ip: "iproute2",
  runc: "runc",
  "/usr/lib/cni/bridge": "containernetworking-plugins",
};
const CONDA = {
  helm: "kubernetes-helm",
  kubectl: "kubernetes-client",
  kubelet: "kubernetes-server",
  minio: "minio-server",
};

/** Removes the empty control groups that runc has left behind, which are named by container ID. */
function removeControlGroups(containerdLog: string): void {
  if (!existsSync(containerdLog)) return;
  const ids = new Set(readFileSync(containerdLog, "utf8").match(/\b[0-9a-f]{64}\b/g));
  const visit = (group: string) => {
    for (const entry of readdirSync(group, { withFileTypes: true })) {
      if (ids.has(entry.name)) rmdirSync(join(group, entry.name));
      else if (entry.isDirectory()) visit(join(group, entry.name));
    }
  };
  visit("/sys/fs/cgroup");
}

exitOnHelp("usage: npm run test:kubernetes -- [OPTION of bun test...]");
const isEquipped = [hasPrograms(DEBIAN), hasPrograms(CONDA, "conda-forge")].every(Boolean);
const isRoot = requires(process.getuid?.() === 0, "a kubelet needs root");
if (!isEquipped || !isRoot || !hasVersion(RELEASE)) process.exit(2);

const folder = mkdtempSync(join(tmpdir(), "balsa-kubelet-"));
try {
  await buildImages(folder);
  const tests = [process.execPath, "test", "./test/kubernetes", "--path-ignore-patterns", "none"];
  tests.push(...process.argv.slice(2));
  const namespaces = ["--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "--mount-proc"];
  // The shell stays as process 1, which must reap orphans.
  const init = ["bash", "-c", '"$@"; exit $?', "init"];
  const child = Bun.spawn(["unshare", ...namespaces, "--kill-child", ...init, ...tests], {
    cwd: projectRoot,
    env: { PATH: process.env.PATH, HOME: folder, TMPDIR: folder, KUBELET_FOLDER: folder },
    stdio: ["ignore", "inherit", "inherit"],
  });
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill("SIGKILL"));
  process.exitCode = await child.exited;
  // The kernel needs a moment to empty the namespace if `unshare` was killed.
  if (child.signalCode !== null) await Bun.sleep(3_000);
} finally {
  removeControlGroups(join(folder, "containerd.log"));
  if (process.exitCode === 0) rmSync(folder, { recursive: true, force: true });
  else console.error(`the logs and volumes are in ${folder}`);
}
