/** Runs a Kubernetes control plane without worker nodes, as ordinary processes. */
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

export type KubernetesProgram = "kube-apiserver" | "kube-controller-manager" | "kube-scheduler";

/** The fields of an API object that the tests use. */
export interface KubernetesObject {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly resourceVersion: string;
    readonly continue?: string;
    readonly remainingItemCount?: number;
  };
  readonly items?: readonly KubernetesObject[];
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: { readonly replicas?: number; readonly holderIdentity?: string };
  /** Present on errors. */
  readonly code?: number;
  readonly reason?: string;
}
export interface WatchEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK" | "ERROR";
  readonly object: KubernetesObject;
}

const TOKEN = "secret";
/** The first start writes several hundred objects sequentially. */
const READY_MS_MAX = 3 * EVENT_MS_MAX;

export class Kubernetes {
  readonly #folder = mkdtempSync(join(tmpdir(), "balsa-kubernetes-"));
  readonly #url = `https://127.0.0.1:${freePort()}`;
  readonly #store: readonly string[];
  readonly #flags: readonly string[];
  readonly #programs = new Map<KubernetesProgram, Bun.Subprocess>();
  /** kube-apiserver creates it when it first starts. */
  #certificate = "";

  /** `store` holds the etcd URLs, and `flags` holds extra flags for kube-apiserver. */
  constructor(store: readonly string[], flags: readonly string[] = []) {
    this.#store = store;
    this.#flags = flags;
    const { privateKey } = generateKeyPairSync("rsa", {
      modulusLength: 2048,
      publicKeyEncoding: { type: "spki", format: "pem" },
      privateKeyEncoding: { type: "pkcs1", format: "pem" },
    });
    writeFileSync(this.#path("accounts.key"), privateKey);
    writeFileSync(this.#path("tokens.csv"), `${TOKEN},admin,admin,system:masters\n`);
    const cluster = {
      server: this.#url,
      "certificate-authority": this.#path("apiserver.crt"),
    };
    const configuration = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "test", cluster }],
      users: [{ name: "admin", user: { token: TOKEN } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "admin" } }],
      "current-context": "test",
    };
    // JSON is valid YAML.
    writeFileSync(this.#path("config"), JSON.stringify(configuration));
  }

  /** Starts the API, and waits until it is ready. */
  async start(): Promise<void> {
    const { port } = new URL(this.#url);
    this.#run("kube-apiserver", [
      ...["--etcd-servers", this.#store.join(",")],
      ...["--bind-address", "127.0.0.1", "--advertise-address", "127.0.0.1"],
      ...["--secure-port", port, "--cert-dir", this.#folder],
      // A service cannot have a loopback address.
      ...["--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.96.0.0/16"],
      ...["--token-auth-file", this.#path("tokens.csv"), "--authorization-mode", "RBAC"],
      ...["--service-account-issuer", "https://kubernetes.default.svc"],
      ...["--service-account-key-file", this.#path("accounts.key")],
      ...["--service-account-signing-key-file", this.#path("accounts.key")],
      ...this.#flags,
    ]);
    await eventually("kube-apiserver to be ready", READY_MS_MAX, async () => {
      const response = await this.fetch("/readyz");
      return response.ok ? true : Promise.reject(await response.text());
    });
  }

  /** Stops the API, and leaves the controllers running. `start` starts it again. */
  async stopApi(): Promise<void> {
    const program = this.#programs.get("kube-apiserver");
    // After SIGTERM, it would wait a minute for the controllers' watches to close.
    program?.kill("SIGKILL");
    await program?.exited;
  }

  /** The path of the administrator's kubeconfig file. */
  get kubeconfig(): string {
    return this.#path("config");
  }

  /**
   * Starts the controller manager and the scheduler. With `only`, they run just those controllers,
   * and skip leader election, whose loss on a busy machine would stop them.
   */
  startControllers(only?: readonly string[]): void {
    const common = ["--kubeconfig", this.#path("config"), "--secure-port", "0"];
    if (only) common.push("--leader-elect=false");
    const controllers = ["--controllers", only?.join() ?? "*"];
    const key = ["--service-account-private-key-file", this.#path("accounts.key")];
    this.#run("kube-controller-manager", [...common, ...key, ...controllers]);
    this.#run("kube-scheduler", common);
  }

  /** Sends a request to the API server. */
  fetch(path: string, init: RequestInit = {}): Promise<Response> {
    this.#certificate ||= readFileSync(this.#path("apiserver.crt"), "utf8");
    return fetch(`${this.#url}${path}`, {
      ...init,
      headers: { Authorization: `Bearer ${TOKEN}`, "Content-Type": "application/json" },
      tls: { ca: this.#certificate },
    });
  }

  async get(path: string): Promise<KubernetesObject> {
    return (await this.fetch(path)).json() as Promise<KubernetesObject>;
  }

  /** Yields the changes after `resourceVersion` until the caller stops iterating. */
  async *watch(path: string, resourceVersion: string): AsyncGenerator<WatchEvent> {
    const response = await this.fetch(`${path}?watch=1&resourceVersion=${resourceVersion}`);
    const decoder = new TextDecoder();
    let text = "";
    for await (const part of response.body ?? []) {
      const lines = (text + decoder.decode(part, { stream: true })).split("\n");
      text = lines.pop() ?? "";
      for (const line of lines) yield JSON.parse(line) as WatchEvent;
    }
  }

  /** Runs `kubectl` with space-separated arguments and returns its output. */
  async kubectl(words: string, input: object = {}): Promise<string> {
    const command = ["kubectl", "--kubeconfig", this.#path("config"), ...words.split(" ")];
    const run = Bun.spawn(command, {
      env: { ...process.env, HOME: this.#folder },
      stdio: [new Blob([JSON.stringify(input)]), "pipe", "pipe"],
    });
    const [output, errors] = await Promise.all([
      new Response(run.stdout).text(),
      new Response(run.stderr).text(),
    ]);
    if ((await run.exited) !== 0) throw new Error(`kubectl ${words}: ${errors}${output}`);
    return output.trim();
  }

  /** Returns the tail of each program's log. */
  logs(): string {
    return [...this.#programs.keys()]
      .map((name) => {
        const lines = readFileSync(this.#path(`${name}.log`), "utf8").split("\n");
        return `── ${name}\n${lines.slice(-40).join("\n")}`;
      })
      .join("\n");
  }

  /** Kills all programs without waiting, as an exit handler must, and removes the files. */
  readonly kill = (): void => {
    for (const program of this.#programs.values()) program.kill("SIGKILL");
    rmSync(this.#folder, { recursive: true, force: true });
  };

  async dispose(): Promise<void> {
    this.kill();
    await Promise.all([...this.#programs.values()].map((program) => program.exited));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }

  #run(name: KubernetesProgram, flags: readonly string[]): void {
    const log = Bun.file(this.#path(`${name}.log`));
    this.#programs.set(name, Bun.spawn([name, ...flags], { stdio: ["ignore", log, log] }));
  }
}
