/** Servers that keep their settings or their state in etcd: CoreDNS, Traefik and Vault. */
import { expect, test } from "bun:test";
import { Resolver } from "node:dns/promises";
import { join } from "node:path";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

const hasAll = hasPrograms(
  { coredns: "coredns", traefik: "traefik", vault: "vault" },
  "conda-forge",
);

const etcdPorts = [freePort(), freePort(), freePort()];
const addresses = etcdPorts.map((port) => `127.0.0.1:${port}`);
const urls = addresses.map((address) => `http://${address}`);

async function put(key: string, value: string): Promise<void> {
  const body = JSON.stringify({ key: btoa(key), value: btoa(value) });
  const { ok } = await fetch(`${urls[0]}/v3/kv/put`, { method: "POST", body });
  expect(ok).toBeTrue();
}

/** Runs a server while `scenario` runs, and prints the server's log on failure. */
async function beside(log: string, command: readonly string[], scenario: () => Promise<void>) {
  const child = Bun.spawn([...command], { stdio: ["ignore", Bun.file(log), Bun.file(`${log}2`)] });
  try {
    await scenario();
  } catch (error) {
    console.error(
      `── ${command[0]}\n${await Bun.file(log).text()}${await Bun.file(`${log}2`).text()}`,
    );
    throw error;
  } finally {
    child.kill();
    await child.exited;
  }
}

async function resolveNames({ folder }: Cluster): Promise<void> {
  const port = freePort();
  const file = join(folder, "Corefile");
  const plugin = `etcd {\n path /names\n endpoint ${urls.join(" ")}\n }`;
  await Bun.write(file, `example.org:${port} {\n bind 127.0.0.1\n ${plugin}\n}\n`);
  await put("/names/org/example/db/1", '{"host":"10.0.0.1"}');
  await beside(join(folder, "coredns.log"), ["coredns", "-conf", file], async () => {
    const resolver = new Resolver({ timeout: 1_000, tries: 1 });
    resolver.setServers([`127.0.0.1:${port}`]);
    const found = await eventually("an answer", EVENT_MS_MAX, () =>
      resolver.resolve4("db.example.org").catch(() => null),
    );
    expect(found).toEqual(["10.0.0.1"]);
  });
}

/** Traefik watches its settings: a new route is served without a restart. */
async function route({ folder }: Cluster): Promise<void> {
  const port = freePort();
  const flags = [
    ...["--global.checknewversion=false", "--global.sendanonymoususage=false", "--api=true"],
    ...[`--entrypoints.web.address=127.0.0.1:${port}`, "--providers.etcd=true"],
    `--providers.etcd.endpoints=${addresses.join(",")}`,
  ];
  const serves = (path: string) =>
    eventually(`a route for ${path}`, EVENT_MS_MAX, async () => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`).catch(() => null);
      return response?.ok ? true : null;
    });
  const add = async (name: string, path: string) => {
    await put(`traefik/http/routers/${name}/service`, "api@internal");
    await put(`traefik/http/routers/${name}/rule`, `Path(\`${path}\`)`);
  };
  await add("one", "/api/version");
  await beside(join(folder, "traefik.log"), ["traefik", ...flags], async () => {
    await serves("/api/version");
    await add("two", "/api/overview");
    await serves("/api/overview");
  });
}

/** Vault holds a lock as the active node, and keeps it while a leader of Balsa dies. */
async function keepSecrets(cluster: Cluster): Promise<void> {
  const url = `http://127.0.0.1:${freePort()}`;
  const file = join(cluster.folder, "vault.json");
  const settings = {
    storage: { etcd: { address: urls.join(","), etcd_api: "v3", ha_enabled: "true" } },
    listener: { tcp: { address: url.slice("http://".length), tls_disable: 1 } },
    disable_mlock: true,
    api_addr: url,
    cluster_addr: `http://127.0.0.1:${freePort()}`,
  };
  await Bun.write(file, JSON.stringify(settings));
  await beside(
    join(cluster.folder, "vault.log"),
    ["vault", "server", "-config", file],
    async () => {
      let token = "";
      const send = async (method: string, path: string, body?: object) => {
        const headers = { "x-vault-token": token };
        const init = { method, headers, ...(body && { body: JSON.stringify(body) }) };
        const response = await fetch(`${url}/v1/${path}`, init);
        return response.ok ? JSON.parse((await response.text()) || "{}") : null;
      };
      const made = await eventually("Vault to start", EVENT_MS_MAX, () =>
        send("PUT", "sys/init", { secret_shares: 1, secret_threshold: 1 }).catch(() => null),
      );
      token = made.root_token;
      await send("PUT", "sys/unseal", { key: made.keys[0] });
      await eventually("Vault to be active", EVENT_MS_MAX, () => send("GET", "sys/health"));
      expect(await send("POST", "sys/mounts/kv", { type: "kv" })).not.toBeNull();
      await (await cluster.leader()).kill();
      await eventually("a secret to be kept", EVENT_MS_MAX, () => send("PUT", "kv/a", { b: "c" }));
      expect((await send("GET", "kv/a")).data).toEqual({ b: "c" });
      expect((await send("GET", "sys/leader")).is_self).toBeTrue();
    },
  );
}

test.skipIf(!hasAll)("CoreDNS, Traefik and Vault work with Balsa in place of etcd", () =>
  withCluster({ flagsOf: (id) => ["--etcd", addresses[id - 1] ?? ""] }, async (cluster) => {
    await resolveNames(cluster);
    await route(cluster);
    await keepSecrets(cluster);
  }),
);
