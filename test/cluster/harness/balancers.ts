/** The manual's routes to nodes with TLS: HAProxy, nginx, and an imitation of a Service. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { clientTlsOf, writeNodeCertificate } from "../../../bench/peers/certificates";
import { codeBlockOf, readPage } from "../../support/markdown";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "./deadline";
import { TEMPORARY_PATHS } from "./nginx";
import { freePort } from "./ports";

const PAGE = "docs/operations/load-balancers.md";

/** The TTL that the manual requires behind a proxy that balances each request. */
export const NGINX_TTL_MS = Number(/ttlMs: (\w+)/.exec(readPage(PAGE))?.[1].replaceAll("_", ""));

/** The endpoints that the manual gives to a program in Kubernetes. */
export function kubernetesEndpoints(): string[] {
  const { env } = Bun.YAML.parse(codeBlockOf("docs/operations/kubernetes.md", "yaml"));
  return env.find(({ name }) => name === "BALSA_ENDPOINTS").value.split(",");
}

/** Replaces the paths of the manual's files, and its host name. */
function withLocalFiles(configuration: string, folder: string): string {
  const { ca, cert, key } = writeNodeCertificate(folder, 0);
  const proxy = clientTlsOf("proxy");
  writeFileSync(join(folder, "proxy.crt"), proxy.cert);
  writeFileSync(join(folder, "proxy.key"), proxy.key);
  return configuration
    .replaceAll("kv.example.com", "localhost")
    .replaceAll(/\/etc\/\w+\/ca\.crt/g, ca)
    .replace("/etc/nginx/kv.crt", cert)
    .replace("/etc/nginx/kv.key", key)
    .replaceAll("/etc/nginx/proxy.", join(folder, "proxy."));
}

/** The manual's configuration for the API port, with only addresses and paths replaced. */
const configurationOf = (language: string, folder: string, nodePorts: number[], port: number) =>
  withLocalFiles(codeBlockOf(PAGE, language), folder)
    .replaceAll(/10\.0\.0\.(\d):8080/g, (_, id) => `127.0.0.1:${nodePorts[id - 1]}`)
    .replace("*:8080", `127.0.0.1:${port}`);

export function startHaproxy(folder: string, nodePorts: number[]) {
  const port = freePort();
  return runHaproxy(folder, configurationOf("haproxy", folder, nodePorts, port), port);
}

/** Sends each new connection to a ready node, and leaves open ones alone. */
export function serviceConfiguration(address: string, pods: readonly string[]): string {
  const lines = [
    ...["listen service", `bind ${address}`, "mode tcp", "balance random(1)", "retries 0"],
    ...["timeout connect 1m", "timeout client 1h", "timeout server 1h", "timeout check 3s"],
    "option httpchk GET /readyz",
    "default-server check inter 2s fall 3 rise 1",
    "default-server check-ssl verify none",
    ...pods.map((pod, ordinal) => `server pod${ordinal} ${pod}`),
  ];
  return `${lines.join("\n")}\n`;
}

export function startService(folder: string, nodePorts: number[]) {
  const port = freePort();
  const pods = nodePorts.map((nodePort) => `127.0.0.1:${nodePort}`);
  return runHaproxy(folder, serviceConfiguration(`127.0.0.1:${port}`, pods), port);
}

export function runHaproxy(folder: string, configuration: string, port: number) {
  const file = join(folder, `haproxy-${port}.cfg`);
  writeFileSync(file, `global\nmaxconn 1000\nnbthread 1\n${configuration}`);
  return startBalancer(["haproxy", "-W", "-f", file], port, "SIGUSR2");
}

export function startTlsNginx(folder: string, nodePorts: number[]) {
  const port = freePort();
  return runNginx(folder, configurationOf("nginx", folder, nodePorts, port), port);
}

/** `configuration` goes into the `http` block. */
export function runNginx(folder: string, configuration: string, port: number) {
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; pid nginx.pid; events { worker_connections 4096; }
    http {
      access_log off; ${TEMPORARY_PATHS}
      ${configuration}
    }`,
  );
  const command = ["nginx", "-p", folder, "-c", "nginx.conf", "-e", "error.log"];
  return startBalancer(command, port, "SIGHUP");
}

async function startBalancer(command: string[], port: number, reloadSignal: NodeJS.Signals) {
  const child = Bun.spawn(command, { stdio: ["ignore", "ignore", "ignore"] });
  const signal = (name: NodeJS.Signals) => {
    const workers = `${Bun.spawnSync(["pgrep", "-P", `${child.pid}`]).stdout}`.match(/\d+/g) ?? [];
    for (const pid of [child.pid, ...workers]) process.kill(Number(pid), name);
  };
  const address = { hostname: "127.0.0.1", port, socket: { data() {} } };
  (await eventually(command[0], EVENT_MS_MAX, () => Bun.connect(address))).end();
  return {
    port,
    signal,
    reload: () => child.kill(reloadSignal),
    [Symbol.dispose]: () => child.kill(),
  };
}
