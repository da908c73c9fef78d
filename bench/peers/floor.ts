/** A three-node cluster of the baseline in `bench/floor/main.ts`. */
import { join } from "node:path";
import { freePort } from "../../test/cluster/harness/ports";
import { fetchJson, HttpCluster, type HttpProduct } from "./http-cluster";
import type { PeerOptions } from "./peer";

const main = join(import.meta.dir, "../floor/main.ts");
const IDS = [1, 2, 3];

export const floorProduct: HttpProduct = {
  name: "floor",
  dialect: "balsa",

  nodeConfigs({ folder }) {
    const peerPorts = [`${freePort()}`, `${freePort()}`];
    return IDS.map((id) => {
      const port = `${freePort()}`;
      const data = join(folder, `${id}`);
      const command = [process.execPath, main, `${id}`, port, data, ...peerPorts];
      return { id, url: `http://127.0.0.1:${port}`, command };
    });
  },

  /** The first node is always the leader. */
  async leadership(url) {
    const { leads } = (await fetchJson(`${url}/standing`)) as { readonly leads: boolean };
    return { term: 1, leader: 1, leads };
  },

  async write(url, key, value, timeoutMs) {
    await fetchJson(`${url}/set`, { body: { key, value }, timeoutMs });
  },

  /** The floor stores no keys and reports every key as present. */
  has: () => Promise.resolve(true),
};

export const startableFloor = (options: PeerOptions) => new HttpCluster(floorProduct, options);
