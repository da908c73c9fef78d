/** Configures the three-node cluster of `balsa dev`. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { controlSocketPath, runNodes } from "./dev";

const NODES = [1, 2, 3];
/** The offset from a node's API port to its peer port. */
const PEER_PORT_OFFSET = 1_000;
const CERTIFICATE_DAYS = 365;
/** The flags with which `balsa.sh` makes Bun ignore the settings of the current folder. */
const ISOLATION_FLAG = /^--(no-env-file$|config=|tsconfig-override=)/;

export interface DevClusterOptions {
  /** The parent folder of the nodes' data directories. */
  readonly data: string;
  readonly firstPort: number;
  /** Whether the nodes use TLS, with certificates in `certs` under `data`. */
  readonly hasTls: boolean;
}

/** Runs three local nodes and returns the exit code. Throws if the ports or the data are in use. */
export async function runDev({ data, firstPort, hasTls }: DevClusterOptions): Promise<number> {
  // A compiled binary runs itself. Otherwise Bun runs the source.
  const isCompiled = import.meta.dir.startsWith("/$bunfs");
  const isolation = process.execArgv.filter((flag) => ISOLATION_FLAG.test(flag));
  const sources = [...isolation, join(import.meta.dir, "../../balsa.ts")];
  const balsa = [process.execPath, ...(isCompiled ? [] : sources)];
  const nodePort = (id: number) => firstPort + id - 1;
  const cluster = NODES.map((id) => `${id}=127.0.0.1:${nodePort(id) + PEER_PORT_OFFSET}`).join();
  const taken = NODES.flatMap((id) => [nodePort(id), nodePort(id) + PEER_PORT_OFFSET]).find(
    isTaken,
  );
  if (taken !== undefined) {
    throw new Error(`port ${taken} is in use: is a cluster running? --port chooses other ports`);
  }
  const folder = `${data}/certs`;
  const ca = hasTls ? { ca: await ensureCertificates(folder) } : {};
  const nodes = NODES.map((id) => {
    const api = `127.0.0.1:${nodePort(id)}`;
    const flags = ["--id", `${id}`, "--cluster", cluster, "--api", api, "--data", `${data}/${id}`];
    const own = `${folder}/node-${id}`;
    const tls = ["--tls-cert", `${own}.crt`, "--tls-key", `${own}.key`];
    if (hasTls) flags.push(...tls, "--peer-tls-ca", `${folder}/ca.crt`);
    return { name: `n${id}`, command: [...balsa, "serve", ...flags], api, ...ca };
  });
  mkdirSync(data, { recursive: true });
  if (hasTls) process.stdout.write(`to use the CLI: export BALSA_CA=${folder}/ca.crt\n`);
  return runNodes(nodes, { folder: resolve(""), socket: controlSocketPath(data) });
}

/** Returns the CA certificate, and first creates all certificates if the folder is missing. */
async function ensureCertificates(folder: string): Promise<string> {
  const { CertificateFolder } = await import("../cli/certs/folder");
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
