/** The ports, files and flags of the nodes in a local cluster. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import type { DevOptions } from "../cli/commands/dev";
import { balsaCommand } from "../cli/invocation";

/** The founding nodes. Each has a supervisor and a line in the Procfile. */
export const FOUNDERS: readonly number[] = [1, 2, 3];
/** The offset from a node's API port to its peer port. */
const PEER_PORT_OFFSET = 1_000;
const CERTIFICATE_DAYS = 365;
const HOST = "127.0.0.1";

/** Returns the founder whose supervisor runs a node. Added nodes are spread evenly. */
export const supervisorOf = (id: number): number => ((id - 1) % FOUNDERS.length) + 1;

/** A marker is an empty file in the node's directory, so it is deleted together with the data. */
type Marker = "added" | "removed";

export class Layout {
  constructor(readonly options: DevOptions) {}

  get caFile(): string {
    return join(this.#certificates, "ca.crt");
  }

  directory(id: number): string {
    return join(this.options.data, `${id}`);
  }

  apiAddress(id: number): string {
    return `${HOST}:${this.#apiPort(id)}`;
  }

  peerAddress(id: number): string {
    return `${HOST}:${this.#apiPort(id) + PEER_PORT_OFFSET}`;
  }

  url(id: number): string {
    return `${this.options.hasTls ? "https" : "http"}://${this.apiAddress(id)}`;
  }

  /** The founders and the nodes of `dev add`, except those that were removed from the cluster. */
  nodeIds(): readonly number[] {
    const numbers = readdirSync(this.options.data).map(Number);
    return [...new Set([...FOUNDERS, ...numbers])]
      .filter((id) => this.hasNode(id))
      .sort((a, b) => a - b);
  }

  hasNode(id: number): boolean {
    return (FOUNDERS.includes(id) || this.isMarked(id, "added")) && !this.isMarked(id, "removed");
  }

  isMarked(id: number, marker: Marker): boolean {
    return existsSync(join(this.directory(id), `dev-${marker}`));
  }

  mark(id: number, marker: Marker): void {
    mkdirSync(this.directory(id), { recursive: true });
    writeFileSync(join(this.directory(id), `dev-${marker}`), "");
  }

  /** The flags of the node program. */
  flags(id: number): readonly string[] {
    const others = this.nodeIds().filter((other) => other !== id);
    const flags = ["--id", `${id}`, "--api", this.apiAddress(id), "--data", this.directory(id)];
    if (FOUNDERS.includes(id)) {
      flags.push("--cluster", FOUNDERS.map((each) => `${each}=${this.peerAddress(each)}`).join());
    } else {
      const members = others.length > 0 ? others : FOUNDERS;
      flags.push("--join", members.map((other) => this.apiAddress(other)).join());
    }
    if (!this.options.hasTls) return flags;
    const own = join(this.#certificates, `node-${id}`);
    flags.push("--tls-cert", `${own}.crt`, "--tls-key", `${own}.key`);
    return [...flags, "--peer-tls-ca", this.caFile];
  }

  /** Returns a port of the node on which something already listens. Throws if one is unusable. */
  findTakenPort(id: number): number | undefined {
    return [this.#apiPort(id), this.#apiPort(id) + PEER_PORT_OFFSET].find(isTaken);
  }

  isPeerPortTaken(id: number): boolean {
    return isTaken(this.#apiPort(id) + PEER_PORT_OFFSET);
  }

  /** With TLS, creates the CA and the node's certificate if they are missing. */
  async ensureCertificate(id: number): Promise<void> {
    if (!this.options.hasTls) return;
    const { CertificateFolder } = await import("../cli/certs/folder");
    const folder = this.#certificates;
    if (!existsSync(folder)) {
      // Supervisors start concurrently. The first rename wins, so they all use the same CA.
      const draft = mkdtempSync(`${folder}-`);
      new CertificateFolder(draft, Date.now()).add([], CERTIFICATE_DAYS);
      try {
        renameSync(draft, folder);
      } catch (error) {
        rmSync(draft, { recursive: true });
        if (!existsSync(folder)) throw error;
      }
    }
    const name = `node-${id}`;
    if (existsSync(join(folder, `${name}.crt`))) return;
    // An interrupted attempt can leave a key without a certificate.
    rmSync(join(folder, `${name}.key`), { force: true });
    const holder = { name, hosts: [name, "localhost", HOST], isServer: true };
    new CertificateFolder(folder, Date.now()).add([holder], CERTIFICATE_DAYS);
  }

  get #certificates(): string {
    return join(this.options.data, "certs");
  }

  #apiPort(id: number): number {
    return this.options.firstPort + id - 1;
  }
}

function isTaken(port: number): boolean {
  try {
    Bun.listen({ hostname: HOST, port, socket: { data() {} } }).stop();
    return false;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "EADDRINUSE") return true;
    const reason = code === "EACCES" ? "permission denied" : message;
    const advice = `choose other ports, as in: ${balsaCommand()} dev --port 8091`;
    throw new Error(`cannot listen on port ${port}: ${reason}; ${advice}`);
  }
}
