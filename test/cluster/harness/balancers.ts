/** The manual's routes to nodes with TLS: HAProxy, nginx, and an imitation of a Service. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeNodeCertificate } from "../../../bench/peers/certificates";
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

/** The manual's configuration, with local addresses and files. */
function configurationOf(language: string, folder: string, nodePorts: number[], port: number) {
  const { ca, cert, key } = writeNodeCertificate(folder, 0);
  return codeBlockOf(PAGE, language)
    .replaceAll(/10\.0\.0\.(\d):8080/g, (_, id) => `127.0.0.1:${nodePorts[id - 1]}`)
    .replace("*:8080", `127.0.0.1:${port}`)
    .replaceAll("kv.example.com", "localhost")
    .replaceAll(/\/etc\/\w+\/ca\.crt/g, ca)
    .replace("/etc/nginx/kv.crt", cert)
    .replace("/etc/nginx/kv.key", key);
}

export function startHaproxy(folder: string, nodePorts: number[]) {
  const port = freePort();
  return runHaproxy(folder, configurationOf("haproxy", folder, nodePorts, port), port);
}

/** Sends each new connection to a ready node, and leaves open ones alone. */
export function startService(folder: string, nodePorts: number[]) {
  const port = freePort();
  const lines = [
    ...["listen service", `bind 127.0.0.1:${port}`, "mode tcp", "balance random(1)", "retries 0"],
    ...["timeout connect 1m", "timeout client 1h", "timeout server 1h", "timeout check 3s"],
    "option httpchk GET /readyz",
    "default-server check check-ssl verify none inter 2s fall 3 rise 1",
    ...nodePorts.map((nodePort) => `server pod${nodePort} 127.0.0.1:${nodePort}`),
  ];
  return runHaproxy(folder, `${lines.join("\n")}\n`, port);
}

function runHaproxy(folder: string, configuration: string, port: number) {
  const file = join(folder, `haproxy-${port}.cfg`);
  writeFileSync(file, `global\nmaxconn 1000\nnbthread 1\n${configuration}`);
  return startBalancer(["haproxy", "-W", "-f", file], port, "SIGUSR2");
}

/** It presents a client certificate to the nodes. */
export function startTlsNginx(folder: string, nodePorts: number[]) {
  const port = freePort();
  const { cert, key } = writeNodeCertificate(folder, 0);
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; pid nginx.pid; events { worker_connections 4096; }
    http {
      access_log off; ${TEMPORARY_PATHS}
      proxy_ssl_certificate ${cert}; proxy_ssl_certificate_key ${key};
      ${configurationOf("nginx", folder, nodePorts, port)}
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
