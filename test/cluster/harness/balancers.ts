/** Runs HAProxy and nginx as round-robin balancers in front of nodes with TLS. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeNodeCertificate } from "../../../bench/peers/certificates";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "./deadline";
import { TEMPORARY_PATHS } from "./nginx";
import { freePort } from "./ports";

/** Forwards TCP. Each of `count` ports has its own rotation, which suits one client. */
export function startHaproxy(folder: string, nodePorts: number[], count: number) {
  const ports = Array.from({ length: count }, freePort);
  const servers = nodePorts.map((port) => `server node${port} 127.0.0.1:${port} check`);
  const lines = [
    ...["global", "maxconn 1000", "nbthread 1"],
    ...["defaults", "mode tcp", "balance roundrobin", "option redispatch 1"],
    ...["timeout connect 1s", "timeout client 2m", "timeout server 2m"],
    ...ports.flatMap((port) => [`listen port${port}`, `bind 127.0.0.1:${port}`, ...servers]),
  ];
  writeFileSync(join(folder, "haproxy.cfg"), `${lines.join("\n")}\n`);
  return startBalancer(["haproxy", "-W", "-f", join(folder, "haproxy.cfg")], ports, "SIGUSR2");
}

/** Like `startHaproxy`, but ends TLS, and balances each request. */
export function startTlsNginx(folder: string, nodePorts: number[], count: number) {
  const ports = Array.from({ length: count }, freePort);
  const { cert, key } = writeNodeCertificate(folder, 0);
  const servers = nodePorts.map((port) => `server 127.0.0.1:${port} max_fails=0;`).join(" ");
  const site = (port) => `
    upstream nodes${port} { ${servers} keepalive 16; }
    server { listen 127.0.0.1:${port} ssl; location / { proxy_pass https://nodes${port}; } }`;
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; pid nginx.pid; events { worker_connections 4096; }
    http {
      access_log off; ${TEMPORARY_PATHS}
      ssl_certificate ${cert}; ssl_certificate_key ${key};
      proxy_ssl_certificate ${cert}; proxy_ssl_certificate_key ${key};
      proxy_ssl_protocols TLSv1.2 TLSv1.3;
      proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $http_host;
      ${ports.map(site).join("")}
    }`,
  );
  const command = ["nginx", "-p", folder, "-c", "nginx.conf", "-e", "error.log"];
  return startBalancer(command, ports, "SIGHUP");
}

async function startBalancer(command: string[], ports: number[], reloadSignal: NodeJS.Signals) {
  const child = Bun.spawn(command, { stdio: ["ignore", "ignore", "ignore"] });
  const signal = (name: NodeJS.Signals) => {
    const workers = `${Bun.spawnSync(["pgrep", "-P", `${child.pid}`]).stdout}`.match(/\d+/g) ?? [];
    for (const pid of [child.pid, ...workers]) process.kill(Number(pid), name);
  };
  const address = { hostname: "127.0.0.1", port: ports[0], socket: { data() {} } };
  (await eventually(command[0], EVENT_MS_MAX, () => Bun.connect(address))).end();
  return {
    ports,
    signal,
    reload: () => child.kill(reloadSignal),
    [Symbol.dispose]: () => child.kill(),
  };
}
