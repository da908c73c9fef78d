/** The production client on simulated machines: single requests, and programs that take a lock. */

import { messageOf } from "../../../base/thrown";
import { type Client, ClientError } from "../../../client/index";
import {
  type ClientHost,
  ClientNetwork,
  endpointOf,
} from "../../../simulation/clients/client-network";
import type { SimulatedCluster } from "../../../simulation/cluster/cluster";
import { labelWrite } from "./labels";
import { explained, type Steps } from "./steps";

export const REQUEST_TIMEOUT_MS = 600;
export const LOCK_TTL_MS = 2000;
const REQUESTS_KEPT = 4;

export interface ClientRequest {
  readonly id: number;
  /** As "write x=1 via node 2". */
  readonly title: string;
  status: "pending" | "done" | "failed";
  result: string;
}

export interface LockProgram {
  readonly name: string;
  readonly host: ClientHost;
  readonly client: Client;
  /** The fencing token and the key of the lock that the program was granted. */
  grant: { readonly token: number; readonly key: string } | null;
  /** What the program believes. */
  status: "waits for the lock" | "holds the lock" | "has lost the lock";
}

export class Clients {
  /** The latest requests, oldest first. */
  readonly requests: ClientRequest[] = [];
  readonly programs: LockProgram[] = [];
  readonly #network: ClientNetwork;
  readonly #host: ClientHost;
  #started = 0;

  constructor(
    cluster: SimulatedCluster,
    private readonly steps: Steps,
  ) {
    const onInternalError = (error: unknown) =>
      steps.add(explained(`A node failed to handle a request: ${error}`, null, "unsafe"));
    this.#network = new ClientNetwork(cluster, { onInternalError });
    this.#host = this.#network.addHost("client");
  }

  /**
   * Whether promises may be pending, so that microtasks must run between events. This stays true,
   * because a node can handle a request long after the client has given up, as after a pause.
   */
  get isActive(): boolean {
    return this.#started > 0 || this.programs.length > 0;
  }

  write(node: number, key: string, value: string, timeoutMs = REQUEST_TIMEOUT_MS): ClientRequest {
    return this.#track(
      "The client",
      `write ${labelWrite(key, value)} via node ${node}`,
      async () => {
        await this.#clientOf(node, timeoutMs).set(key, value);
        return "saved";
      },
    );
  }

  read(node: number, key: string): ClientRequest {
    return this.#track("The client", `read ${key} via node ${node}`, async () => {
      const item = await this.#clientOf(node, REQUEST_TIMEOUT_MS).get(key);
      return item === null ? `${key} does not exist` : labelWrite(key, String(item.value));
    });
  }

  /** Starts a program that takes the lock and keeps it until it loses it. */
  lock(name: string, node: number): LockProgram {
    const host = this.#network.addHost(name);
    const client = host.createClient({ endpoints: [endpointOf({ id: node })] });
    const program: LockProgram = { name, host, client, grant: null, status: "waits for the lock" };
    this.programs.push(program);
    this.steps.add(explained(`Program ${name} requests the lock.`, null, "action"));
    const hold = (token: number, signal: AbortSignal, key: string) => {
      program.grant = { token, key };
      program.status = "holds the lock";
      const text = `Program ${name} gets the lock, with the fencing token ${token}.`;
      this.steps.add(explained(text, null, "milestone"));
      return new Promise((resolve) => signal.addEventListener("abort", resolve));
    };
    const onLost = () => {
      program.status = "has lost the lock";
      this.steps.add(explained(`Program ${name} notices that it has lost the lock.`));
    };
    client.lock("job", hold, { ttlMs: LOCK_TTL_MS }).then(onLost, onLost);
    return program;
  }

  /** Writes `job` in a transaction that requires the program's fencing token to be valid. */
  writeFenced({ client, grant, name }: LockProgram): ClientRequest {
    const { key = "", token = 0 } = grant ?? {};
    return this.#track(`Program ${name}`, `write by=${name} with token ${token}`, async () => {
      const { succeeded } = await client.txn({
        if: [{ key, create_revision: token }],
        then: [{ set: "by", value: name }],
      });
      if (!succeeded) throw new StaleTokenError("rejected, because the token is no longer valid");
      return "saved";
    });
  }

  close(): void {
    this.#network.close();
  }

  #clientOf(id: number, timeoutMs: number) {
    return this.#host.createClient({ endpoints: [endpointOf({ id })], timeoutMs });
  }

  #track(sender: string, title: string, send: () => Promise<string>): ClientRequest {
    const request: ClientRequest = { id: ++this.#started, title, status: "pending", result: "" };
    if (this.requests.push(request) > REQUESTS_KEPT) this.requests.shift();
    this.steps.add(explained(`${sender} sends a request: ${title}.`, null, "action"));
    const finish = (status: ClientRequest["status"], result: string) => {
      Object.assign(request, { status, result });
      this.steps.add(explained(`Result of “${title}”: ${result}.`, null, "milestone"));
    };
    send().then(
      (result) => finish("done", result),
      (error) => finish("failed", describeFailure(error)),
    );
    return request;
  }
}

class StaleTokenError extends Error {}

function describeFailure(error: unknown): string {
  if (!(error instanceof ClientError)) return messageOf(error);
  if (error.facts.outcome === "unknown") return "no confirmation, so it may or may not take effect";
  return `failed (${error.code.replaceAll("_", " ")})`;
}
