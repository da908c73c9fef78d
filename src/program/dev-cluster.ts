/** The cluster of `balsa dev`: three nodes that this program starts, with flags of its choice. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { CertificateFolder } from "../cli/certs/folder";
import { runNodes, socketIn } from "./dev";

const NODES = [1, 2, 3];
/** How far a node's peer port is above its API's. */
const PEER_PORTS_ABOVE = 1_000;
const CERTIFICATE_DAYS = 365;
/** The flags with which `balsa.sh` makes Bun ignore the settings of the current folder. */
const ISOLATION_FLAG = /^--(no-env-file$|config=|tsconfig-override=)/;

export interface DevPlace {
  /** The folder of all that they store. */
  readonly data: string;
  readonly firstPort: number;
  /** Whether they use TLS, with certificates in `certs` under `data`. */
  readonly hasTls: boolean;
}

/**
 * `balsa dev`: three nodes on this machine. Returns the exit code. **Errors**: where another
 * cluster has the ports or the data.
 */
export async function runDev({ data, firstPort, hasTls }: DevPlace): Promise<number> {
  // A compiled program starts itself; the sources are started by Bun.
  const isCompiled = import.meta.dir.startsWith("/$bunfs");
  const isolation = process.execArgv.filter((flag) => ISOLATION_FLAG.test(flag));
  const sources = [...isolation, join(import.meta.dir, "../balsa.ts")];
  const balsa = [process.execPath, ...(isCompiled ? [] : sources)];
  const portOf = (id: number) => firstPort + id - 1;
  const cluster = NODES.map((id) => `${id}=127.0.0.1:${portOf(id) + PEER_PORTS_ABOVE}`).join();
  const taken = NODES.flatMap((id) => [portOf(id), portOf(id) + PEER_PORTS_ABOVE]).find(isTaken);
  if (taken !== undefined) {
    throw new Error(`port ${taken} is in use: is a cluster running? --port chooses other ports`);
  }
  const folder = `${data}/certs`;
  const ca = hasTls ? { ca: authorityIn(folder) } : {};
  const nodes = NODES.map((id) => {
    const api = `127.0.0.1:${portOf(id)}`;
    const flags = ["--id", `${id}`, "--cluster", cluster, "--api", api, "--data", `${data}/${id}`];
    const own = `${folder}/node-${id}`;
    const tls = ["--tls-cert", `${own}.crt`, "--tls-key", `${own}.key`];
    if (hasTls) flags.push(...tls, "--peer-tls-ca", `${folder}/ca.crt`);
    return { name: `n${id}`, command: [...balsa, "serve", ...flags], api, ...ca };
  });
  mkdirSync(data, { recursive: true });
  if (hasTls) process.stdout.write(`for the commands: export BALSA_CA=${folder}/ca.crt\n`);
  return runNodes(nodes, { folder: resolve(""), socket: socketIn(data) });
}

/** The authority of the nodes' certificates, all made where there are none. */
function authorityIn(folder: string): string {
  const holders = NODES.map((id) => {
    const name = `node-${id}`;
    return { name, hosts: [name, "localhost", "127.0.0.1"], isServer: true };
  });
  if (!existsSync(folder)) new CertificateFolder(folder, Date.now()).add(holders, CERTIFICATE_DAYS);
  return readFileSync(`${folder}/ca.crt`, "utf8");
}

/** Whether something listens on `port` of this machine. */
function isTaken(port: number): boolean {
  try {
    Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } }).stop();
    return false;
  } catch {
    return true;
  }
}
