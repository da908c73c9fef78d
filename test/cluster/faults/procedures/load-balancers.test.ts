/** The routes of load-balancers.md. Only addresses and paths are replaced. */
import { describe, expect } from "bun:test";
import { randomBytes } from "node:crypto";
import { createClient } from "../../../../src/client/index";
import { hasPrograms } from "../../../support/requirements";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { runHaproxy, runNginx, serviceConfiguration } from "../../harness/balancers";
import { eventually, pause } from "../../harness/deadline";
import { freePort } from "../../harness/ports";
import { Application } from "./application";
import { apiOf, hostOf, INSECURE, procedure, restart, secure, start } from "./named-cluster";
import { type Operator, section } from "./operator";

/** By then each balancer has noticed a failing health check. */
const HEALTH_CHECKS_MS = 8000;
const NGINX = section("load-balancers.md#nginx or an Ingress");

async function startNodes(operator: Operator, hasTls: boolean): Promise<void> {
  if (hasTls) {
    const hosts = [..."abc"].map((name) => `${name}=10.0.0.${hostOf(name)},${name}=localhost`);
    await operator.run(`balsa certs ${hosts.join()}`);
    await operator.run(section("tls.md#Certificates of clients").command("balsa certs"));
    await operator.run(NGINX.command("balsa certs"));
    await secure(operator);
    const [cert, key] = [operator.read("certs/app.crt"), operator.read("certs/app.key")];
    Object.assign(operator.clientOptions, { cert, key });
  }
  for (const name of "abc") {
    const flags = `--quota-bytes 4MiB --etcd 10.0.0.${hostOf(name)}:2379`;
    start(operator, name, `${flags} ${hasTls ? "--tls-client-ca certs/ca.crt" : INSECURE}`);
  }
  await operator.settled(apiOf("a"), "abc");
}

/** Starts a balancer for each route, and returns their ports. */
async function startRoutes(operator: Operator, cleanup: DisposableStack) {
  const hasTls = "ca" in operator.clientOptions;
  const run = async (runBalancer: typeof runNginx, text: string) => {
    const port = freePort();
    const local = text
      .replace(/\*:\d+/, `127.0.0.1:${port}`)
      .replaceAll("kv.example.com", "localhost")
      .replaceAll("/etc/nginx/kv.", "/etc/nginx/node-a.")
      .replaceAll(/\/etc\/\w+/g, operator.path("certs"));
    // The manual says what to omit for nodes without TLS.
    const plain = local
      .replaceAll(/^.*ssl[ _].*\n/gm, "")
      .replace(" ssl;", ";")
      .replace("https:", "http:");
    return cleanup.use(await runBalancer(operator.folder, hasTls ? local : plain, port)).port;
  };
  const haproxyOf = (heading: string) => section(`load-balancers.md#${heading}`).block("listen");
  return {
    api: [
      await run(runHaproxy, haproxyOf("HAProxy")),
      await run(runNginx, NGINX.block("upstream")),
      await run(runHaproxy, serviceConfiguration("*:8080", [..."abc"].map(apiOf))),
    ],
    etcd: await run(runHaproxy, haproxyOf("etcd's clients")),
  };
}

async function fillQuota(operator: Operator): Promise<void> {
  const client = operator.client(apiOf("a"));
  const fill = async () => {
    for (let count = 0; count < 1000; count++) {
      await client.set(`data/${count}`, randomBytes(20_000).toString("hex"));
    }
  };
  await expect(fill()).rejects.toMatchObject({ code: "out_of_space" });
}

async function checkRoutes(operator: Operator, hasTls: boolean): Promise<void> {
  using cleanup = new DisposableStack();
  await startNodes(operator, hasTls);
  const routes = await startRoutes(operator, cleanup);
  const { token } = operator.clientOptions;
  const request = async (port: number, method: string, path: string, body?: object) => {
    const response = await fetch(`${hasTls ? "https" : "http"}://localhost:${port}${path}`, {
      method,
      tls: operator.clientOptions,
      // Each request needs a new connection, and so a node that passes the health check.
      keepalive: false,
      headers: {
        "content-type": "application/json",
        ...(token && { authorization: `Basic ${btoa(token)}` }),
      },
      ...(body && { body: JSON.stringify(body) }),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return response.json();
  };
  const etcd = (path: string, body: object) => request(routes.etcd, "POST", `/v3/${path}`, body);
  await eventually("the etcd route", EVENT_MS_MAX, () => etcd("lease/grant", { ID: 7, TTL: 600 }));
  const lease = await request(routes.api[0], "POST", "/v1/leases", { ttl: "10m" });
  for (const port of [...routes.api, routes.etcd]) {
    await operator.client(apiOf("a")).set(`route-${port}`, "kept");
  }

  await fillQuota(operator);
  await pause(HEALTH_CHECKS_MS);
  await expect(request(routes.etcd, "GET", "/health")).rejects.toThrow("NOSPACE");

  for (const port of routes.api) {
    await request(port, "PUT", `/v1/leases/${lease.lease}`);
    expect(await request(port, "GET", `/v1/kv/route-${port}`)).toMatchObject({ value: "kept" });
    await request(port, "DELETE", `/v1/kv/route-${port}`);
  }
  const key = btoa(`route-${routes.etcd}`);
  expect(await etcd("lease/keepalive", { ID: 7 })).toMatchObject({ result: { TTL: "600" } });
  expect(await etcd("kv/range", { key })).toMatchObject({ count: "1" });
  expect(await etcd("kv/deleterange", { key })).toMatchObject({ deleted: "1" });
  const client = operator.client(apiOf("a"));
  for (const port of routes.api) expect(await client.get(`route-${port}`)).toBeNull();
  await expect(client.set("more", "x".repeat(100_000))).rejects.toMatchObject({
    code: "out_of_space",
  });
}

const hasBalancers = hasPrograms({ haproxy: "haproxy", nginx: "nginx" });

describe.skipIf(!hasBalancers)("with an application on each route", () => {
  procedure("a rolling restart fails no call", async (operator) => {
    await using running = new AsyncDisposableStack();
    await startNodes(operator, false);
    const routes = await startRoutes(operator, running.use(new DisposableStack()));
    const applications: Application[] = [];
    for (const port of routes.api) {
      const client = createClient({ endpoints: [`localhost:${port}`], timeoutMs: EVENT_MS_MAX });
      applications.push(running.use(await Application.start(client, `${port}/`)));
    }
    await restart(operator, "abc", INSECURE);
    for (const application of applications) await application.verify();
  });
});

describe.skipIf(!hasBalancers)(
  "with a full quota, each route serves renewals, reads and deletes",
  () => {
    procedure("without TLS", (operator) => checkRoutes(operator, false));
    procedure("with client certificates", (operator) => checkRoutes(operator, true));
  },
);
