/** A three-node Balsa cluster, started as in the README. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../test/cluster/harness/ports";
import { projectRoot } from "../revision";
import { etcdProduct } from "./etcd";
import { type AuthOptions, fetchJson, HttpCluster, type HttpProduct } from "./http-cluster";
import type { PeerOptions } from "./peer";

const IDS = [1, 2, 3];

interface Status {
  readonly term: number;
  readonly leader: { readonly id: number; readonly address: string } | null;
}

const createQueries = (
  authOptions: AuthOptions,
): Pick<HttpProduct, "leadership" | "write" | "has"> => ({
  async leadership(url) {
    const { term, leader } = (await fetchJson(`${url}/cluster/status`, authOptions)) as Status;
    return { term, leader: leader?.id ?? null, leads: url.endsWith(`//${leader?.address}`) };
  },

  async write(url, key, value, timeoutMs) {
    const body = { key, value };
    await fetchJson(`${url}/set?timeout=${timeoutMs}ms`, { ...authOptions, body, timeoutMs });
  },

  async has(url, key) {
    return (await fetch(`${url}/get/${encodeURIComponent(key)}`, authOptions)).status === 200;
  },
});

const balsaProduct: HttpProduct = {
  ...createQueries({}),
  name: "balsa",
  dialect: "balsa",

  nodeConfigs({ folder, flags = [], entry = "src/main.ts", root = projectRoot, isSingleNode }) {
    const ids = isSingleNode ? IDS.slice(0, 1) : IDS;
    const bun = root === projectRoot ? process.execPath : join(root, "node_modules/.bin/bun");
    const founders = ids.map((id) => `${id}=127.0.0.1:${freePort()}`).join(",");
    return ids.map((id) => {
      const api = `127.0.0.1:${freePort()}`;
      const command = [
        ...[bun, join(root, entry), "--id", `${id}`],
        ...["--cluster", founders, "--api", api, "--data", join(folder, `${id}`)],
        ...["--log-level", "warn", ...flags],
      ];
      return { id, url: `http://${api}`, command };
    });
  },
};

/** Balsa, accessed through its etcd API. */
const balsaForEtcdClients: HttpProduct = {
  ...etcdProduct,
  name: "balsa",
  nodeConfigs: (options) =>
    balsaProduct.nodeConfigs(options).map(({ command, id }) => {
      const address = `127.0.0.1:${freePort()}`;
      return { id, url: `http://${address}`, command: [...command, "--etcd", address] };
    }),
};

/** Runs the command line, and returns what it prints. */
const balsa = (...words: readonly string[]): string =>
  execFileSync(process.execPath, [join(projectRoot, "src/balsa.ts"), ...words], { stdio: "pipe" })
    .toString()
    .trim();

/** Balsa with TLS and authentication, as in `docs/security.md`. Certificates go to `folder`. */
function securedBalsa(folder: string): HttpProduct {
  balsa("certs", "--out", folder, ...IDS.map((id) => `${id}=127.0.0.1`));
  const ca = join(folder, "ca.crt");
  const headers = new Headers();
  return {
    ...balsaProduct,
    ...createQueries({ headers, tls: { ca: readFileSync(ca, "utf8") } }),
    nodeConfigs: (options) =>
      balsaProduct.nodeConfigs(options).map(({ command, id, url }) => {
        const own = join(folder, `node-${id}`);
        const flags = ["--tls-cert", `${own}.crt`, "--tls-key", `${own}.key`, "--peer-tls-ca", ca];
        return { id, url: url.replace("http", "https"), command: [...command, ...flags] };
      }),
    makeToken(url) {
      const token = balsa("--endpoints", url, "--ca", ca, "auth", "enable");
      headers.set("authorization", `Bearer ${token}`);
      return token;
    },
  };
}

export function startableBalsa(options: PeerOptions): HttpCluster {
  const { api, folder, isSecured } = options;
  if (isSecured) return new HttpCluster(securedBalsa(join(folder, "certs")), options);
  return new HttpCluster(api === "etcd" ? balsaForEtcdClients : balsaProduct, options);
}
