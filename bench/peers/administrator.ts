/**
 * Manages a cluster with TLS through etcd's API, as `root`. It uses gRPC for both products, because
 * etcd's JSON gateway cannot authenticate by certificate.
 */
import { encode, GrpcChannel, readInteger } from "../fleet/grpc-channel";
import { clientTlsOf } from "./certificates";
import { type LeadershipView, type NodeConfig, type Product, portOf } from "./cluster";

/** A handshake may wait behind those of a whole fleet. */
const CALL_TIMEOUT_MS = 20_000;
/** Paths of field numbers in etcd's `StatusResponse`. */
const MEMBER_ID = [1, 2] as const;
const [LEADER, RAFT_TERM] = [4, 6];
const PERMISSION_TYPES = { read: 0, write: 2 } as const;

/** Its methods identify a node by its `url`. */
export class Administrator implements Product {
  readonly #tls = clientTlsOf("root");
  readonly #channels = new Map<string, GrpcChannel>();

  constructor(
    readonly name: string,
    readonly nodes: readonly NodeConfig[],
  ) {}

  async leadership(url: string): Promise<LeadershipView> {
    const status = await this.#call(url, "Maintenance/Status", {});
    const leader = readInteger(status, LEADER) || null;
    const leads = leader === readInteger(status, ...MEMBER_ID);
    return { term: readInteger(status, RAFT_TERM), leader, leads };
  }

  write(url: string, signal: AbortSignal): Promise<unknown> {
    return this.#call(url, "KV/Put", { 1: "probe", 2: "yes" }, signal);
  }

  read(url: string, signal: AbortSignal): Promise<unknown> {
    return this.#call(url, "KV/Range", { 1: "probe" }, signal);
  }

  set(url: string, key: string, value: string): Promise<unknown> {
    return this.#call(url, "KV/Put", { 1: key, 2: value });
  }

  /** Adds `root` and an account with rights to folders of keys. Both sign in by certificate. */
  async enableAuthentication(
    url: string,
    account: string,
    rights: Readonly<Record<string, keyof typeof PERMISSION_TYPES>>,
  ): Promise<void> {
    const noPassword = encode({ 1: 1 });
    for (const name of ["root", account]) {
      await this.#call(url, "Auth/UserAdd", { 1: name, 3: noPassword });
      await this.#call(url, "Auth/RoleAdd", { 1: name });
      await this.#call(url, "Auth/UserGrantRole", { 1: name, 2: name });
    }
    for (const [folder, right] of Object.entries(rights)) {
      const permission = encode({ 1: PERMISSION_TYPES[right], 2: `${folder}/`, 3: `${folder}0` });
      await this.#call(url, "Auth/RoleGrantPermission", { 1: account, 2: permission });
    }
    await this.#call(url, "Auth/AuthEnable", {});
  }

  #channelTo(url: string): GrpcChannel {
    const known = this.#channels.get(url);
    if (known?.connection.isClosed === false) return known;
    const node = this.nodes.find((each) => each.url === url);
    if (node === undefined) throw new Error(`${url} is not a node of ${this.name}`);
    const channel = new GrpcChannel(portOf(node.etcdUrl), this.#tls);
    this.#channels.set(url, channel);
    return channel;
  }

  async #call(
    url: string,
    method: string,
    fields: Parameters<typeof encode>[0],
    signal = AbortSignal.timeout(CALL_TIMEOUT_MS),
  ): Promise<Buffer> {
    const response = await Promise.race([
      this.#channelTo(url).call(method, encode(fields)),
      new Promise<null>((resolve) => signal.addEventListener("abort", () => resolve(null))),
    ]);
    if (response === null) throw new Error(`${url}: ${method} failed`);
    return response;
  }
}
