/** A Kubernetes cluster of one node. It must run inside the namespaces that `run.ts` creates. */
import { mkdirSync, openSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { $ } from "bun";
import { projectRoot } from "../architecture/source";
import { Kubernetes } from "../cluster/etcd/kubernetes";
import { credentialsOf } from "../support/certificates";
import { until } from "../support/until";
import { serveClusterDns } from "./cluster-dns";
import { ARCHIVES, PAUSE_IMAGE } from "./images";

/** The timeout of one step, on a slow machine. */
export const STEP_MS_MAX = 360_000;
const POLL_MS = 1_000;

const NODE = "worker";
const NODE_ADDRESS = "10.89.0.1";
/** The variables that give access to the server of `startS3`. */
export const S3 = {
  S3_ENDPOINT: `https://${NODE_ADDRESS}:9000`,
  S3_ACCESS_KEY_ID: "balsa-test",
  S3_SECRET_ACCESS_KEY: "balsa-test-secret",
};
/** Each claim gets a volume that was never used. */
const VOLUMES = 28;
const CONTROLLERS = [
  ...["statefulset", "endpointslice", "disruption", "garbagecollector"],
  ...["persistentvolume-binder", "pvc-protection", "pv-protection"],
];
/** A kubelet requires these values, and would otherwise set them for the whole machine. */
const SYSCTLS = {
  "vm/overcommit_memory": 1,
  "vm/panic_on_oom": 0,
  "kernel/panic": 10,
  "kernel/panic_on_oops": 1,
  "kernel/keys/root_maxkeys": 1_000_000,
  "kernel/keys/root_maxbytes": 25_000_000,
};

/** Polls until `check` stops throwing. It polls slowly, because most checks start a program. */
export async function untilPasses<Result>(check: () => Promise<Result>): Promise<Result> {
  const options = { intervalMs: POLL_MS, retriesErrors: true, timeoutMs: STEP_MS_MAX };
  const found = async () => ({ value: await check() });
  return (await until(found, { ...options, what: `${check}` })).value;
}

export class OneNodeCluster {
  readonly api = new Kubernetes(
    ["http://127.0.0.1:2379"],
    ["--disable-admission-plugins=ServiceAccount", "--kubelet-preferred-address-types=InternalIP"],
  );
  readonly #programs: Bun.Subprocess[] = [];
  #stopDns = () => {};

  constructor(readonly folder: string) {}

  async start(): Promise<void> {
    await this.#isolate();
    symlinkSync(join(projectRoot, "deploy"), this.#path("deploy"));
    // Kubernetes keeps its own state in Balsa, too.
    const store = ["serve", "--data", this.#path("store"), "--etcd", "127.0.0.1:2379"];
    this.#spawn("store", join(projectRoot, "dist/balsa"), ...store);
    await Promise.all([this.#startContainerd(), this.api.start()]);
    this.api.startControllers(CONTROLLERS);
    this.#stopDns = serveClusterDns(this.api, NODE_ADDRESS, this.folder);
    this.#startKubelet();
    await this.#createVolumes();
    await untilPasses(() => this.api.kubectl(`wait --for=condition=Ready node/${NODE}`));
    // The controller that would remove this taint is not running.
    await this.api.kubectl(`taint node ${NODE} node.kubernetes.io/not-ready-`);
  }

  /** Starts an S3 server with a bucket named `bucket`. Returns the file of its private CA. */
  async startS3(): Promise<string> {
    const { ca, cert, key } = credentialsOf({ hosts: [NODE_ADDRESS] });
    for (const path of ["s3/bucket", "s3-tls"]) mkdirSync(this.#path(path), { recursive: true });
    this.#write("s3-tls/public.crt", cert);
    this.#write("s3-tls/private.key", key);
    this.#spawn(
      "minio",
      ...["env", "MINIO_BROWSER=off", "MINIO_UPDATE=off"],
      `MINIO_ROOT_USER=${S3.S3_ACCESS_KEY_ID}`,
      `MINIO_ROOT_PASSWORD=${S3.S3_SECRET_ACCESS_KEY}`,
      ...["minio", "server", this.#path("s3"), "--certs-dir", this.#path("s3-tls")],
      ...["--address", new URL(S3.S3_ENDPOINT).host],
    );
    await untilPasses(async () => {
      const response = await fetch(`${S3.S3_ENDPOINT}/minio/health/cluster`, { tls: { ca } });
      if (!response.ok) throw new Error(`the S3 server returns ${response.status}`);
    });
    return this.#write("s3-ca.crt", ca);
  }

  /** Uploads a file of the folder to the server of `startS3`, and returns its URL. */
  async upload(name: string): Promise<string> {
    const signer = new AwsClient({
      accessKeyId: S3.S3_ACCESS_KEY_ID,
      secretAccessKey: S3.S3_SECRET_ACCESS_KEY,
      service: "s3",
    });
    const body = readFileSync(this.#path(name));
    const request = await signer.sign(`${S3.S3_ENDPOINT}/bucket/${name}`, { method: "PUT", body });
    const response = await fetch(request, { tls: { ca: readFileSync(this.#path("s3-ca.crt")) } });
    if (!response.ok) throw new Error(`the S3 server returns ${await response.text()}`);
    return `s3://bucket/${name}`;
  }

  /** Runs `helm` in the root of the repository, and returns its output. */
  async helm(...args: string[]): Promise<string> {
    const command = $`helm --kubeconfig ${this.api.kubeconfig} ${args}`.cwd(projectRoot);
    const { exitCode, stderr, stdout } = await command.quiet().nothrow();
    if (exitCode !== 0) throw new Error(`helm ${args.join(" ")}: ${stderr}`);
    return stdout.toString();
  }

  /** Runs commands of the manual in a folder that contains `deploy`, and returns their output. */
  async shell(script: string, variables: Record<string, string> = {}): Promise<string> {
    const environment = { ...process.env, ...variables, KUBECONFIG: this.api.kubeconfig };
    const command = $`bash -e -o pipefail -c ${script}`.cwd(this.folder).env(environment);
    const { exitCode, stderr, stdout } = await command.quiet().nothrow();
    if (exitCode !== 0) throw new Error(`${script}: ${stderr}${stdout}`);
    return stdout.toString();
  }

  async stop(): Promise<void> {
    this.#stopDns();
    for (const program of this.#programs) program.kill("SIGKILL");
    await this.api.dispose();
  }

  /** Puts private copies over everything that the kubelet and containerd would change. */
  async #isolate(): Promise<void> {
    const isIsolated = process.ppid === 1 && Object.keys(networkInterfaces()).length === 0;
    if (!isIsolated) throw new Error("run this test with npm run test:kubernetes");
    const shadow = (target: string, text: string) =>
      $`mount --bind ${this.#write(target.replaceAll("/", "_"), text)} ${target}`;
    await shadow("/etc/resolv.conf", `nameserver ${NODE_ADDRESS}\n`);
    const resolver = readFileSync("/etc/resolv.conf");
    for (const path of ["/run", "/var/lib", "/var/log"]) await $`mount -t tmpfs tmpfs ${path}`;
    // With systemd, /etc/resolv.conf links to a file that the new /run has just hidden.
    const target = (await $`realpath -m /etc/resolv.conf`.text()).trim();
    if (target.startsWith("/run/")) await Bun.write(target, resolver);
    for (const [name, value] of Object.entries(SYSCTLS)) {
      await shadow(`/proc/sys/${name}`, `${value}\n`);
    }
    // The logs of pods outlive the namespace, for the diagnosis of a failure.
    await $`mkdir /var/log/pods ${this.#path("pods")}`;
    await $`mount --bind ${this.#path("pods")} /var/log/pods`;
    await $`mount --make-rshared /`;
    await $`ip link set lo up && ip address add ${NODE_ADDRESS}/32 dev lo`;
  }

  async #startContainerd(): Promise<void> {
    mkdirSync(this.#path("cni"));
    const ipam = { type: "host-local", subnet: "10.88.0.0/24" };
    const plugins = [{ type: "bridge", bridge: "cni0", isDefaultGateway: true, ipam }];
    this.#write(
      "cni/pods.conflist",
      JSON.stringify({ cniVersion: "0.4.0", name: "pods", plugins }),
    );
    const unused = ["aufs", "btrfs", "devmapper", "zfs"].map((name) => `snapshotter.v1.${name}`);
    const disabled = [...unused, "internal.v1.opt"].map((name) => `io.containerd.${name}`);
    const configuration = `version = 2
      root = "${this.#path("containerd")}"
      disabled_plugins = ${JSON.stringify(disabled)}
      [plugins."io.containerd.grpc.v1.cri"]
      sandbox_image = "${PAUSE_IMAGE}"
      disable_cgroup = true
      disable_apparmor = true
      restrict_oom_score_adj = true
      cni = { bin_dir = "/usr/lib/cni", conf_dir = "${this.#path("cni")}" }`;
    this.#spawn("containerd", "containerd", "-c", this.#write("containerd.toml", configuration));
    await untilPasses(() => $`ctr version`.quiet());
    for (const name of ARCHIVES) await $`ctr -n k8s.io images import ${this.#path(name)}`.quiet();
  }

  #startKubelet(): void {
    const configuration = {
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock",
      // These leave the machine as it is. Pods have no memory limits as a result.
      ...{ cgroupDriver: "cgroupfs", cgroupsPerQOS: false, enforceNodeAllocatable: [] },
      ...{ protectKernelDefaults: true, oomScoreAdj: 0, maxOpenFiles: 4096 },
      ...{ makeIPTablesUtilChains: false, volumePluginDir: this.#path("plugins") },
      ...{ failSwapOn: false, imageGCHighThresholdPercent: 100 },
      evictionHard: { "memory.available": "1Mi" },
      ...{ resolvConf: "", clusterDNS: [NODE_ADDRESS], clusterDomain: "cluster.local" },
      // For `kubectl exec`. Only this network namespace can reach the kubelet.
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: "AlwaysAllow" },
    };
    this.#spawn(
      "kubelet",
      ...["kubelet", "--config", this.#write("kubelet.json", JSON.stringify(configuration))],
      ...["--kubeconfig", this.api.kubeconfig, "--root-dir", this.#path("kubelet")],
      ...["--cert-dir", this.#path("certificates")],
      ...["--hostname-override", NODE, "--node-ip", NODE_ADDRESS],
    );
  }

  /** Like new disks, the volumes belong to root and contain `lost+found`. */
  async #createVolumes(): Promise<void> {
    const onNode = { key: "kubernetes.io/hostname", operator: "In", values: [NODE] };
    const items = Array.from({ length: VOLUMES }, (_, number) => {
      const path = this.#path(`volumes/${number}`);
      mkdirSync(join(path, "lost+found"), { recursive: true });
      const spec = {
        capacity: { storage: "8Gi" },
        accessModes: ["ReadWriteOnce"],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
      };
      const metadata = { name: `volume-${number}` };
      return { apiVersion: "v1", kind: "PersistentVolume", metadata, spec };
    });
    await this.api.kubectl("create -f -", { apiVersion: "v1", kind: "List", items });
  }

  #path(name: string): string {
    return join(this.folder, name);
  }

  #write(name: string, text: string): string {
    writeFileSync(this.#path(name), text);
    return this.#path(name);
  }

  #spawn(name: string, ...command: string[]): void {
    const log = openSync(this.#path(`${name}.log`), "a");
    this.#programs.push(Bun.spawn(command, { stdio: ["ignore", log, log] }));
  }
}
