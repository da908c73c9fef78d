/**
 * Serves the API port until the node can, so that a supervisor does not kill a node that is loading
 * its data or waiting for its peers. `/livez` succeeds, and every other request fails with the
 * reason. The server runs in a worker thread, because loading blocks the main thread.
 */
import { statSync } from "node:fs";
import { toProblem } from "../../api/rest/http/problem";
import type { HostAndPort } from "../../base/addresses";
import type { Credentials } from "../../base/certificates";
import { noLeader } from "../../model/errors";
import { RESERVE_FILE } from "../../store/directory/reserve";
import type { FileSystem } from "../../store/ports";
import { runStartupWorker, type StartupOrder } from "./startup-worker";

/** Less data than this loads in about the time that a worker thread needs to start. */
const SLOW_LOAD_BYTES = 4 * 1024 * 1024;

const startWorker = (): Worker =>
  new Worker(URL.createObjectURL(new Blob([`(${runStartupWorker})()`])));

export interface StartupProbesOptions {
  readonly at: HostAndPort;
  /** Null if the API does not use TLS. */
  readonly certificate: { readonly credentials: Credentials } | null;
}

export class StartupProbes {
  #worker: Worker | null = null;
  /** The worker acknowledges each order, so they are sent one at a time. */
  #orders: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(private readonly options: StartupProbesOptions) {}

  /**
   * Sets the reason why the node is not ready, and resolves once requests receive it. The first
   * call opens the port. If that fails, the node reports the cause when it opens the port itself.
   */
  async report(reason: string): Promise<void> {
    if (this.#isClosed) return;
    const { at, certificate } = this.options;
    const error = noLeader(`this node is starting: ${reason}`);
    const credentials = certificate?.credentials;
    this.#worker ??= startWorker();
    await this.#send(this.#worker, {
      kind: "serve",
      hostname: at.host,
      port: at.port ?? 0,
      tls: credentials === undefined ? null : { cert: credentials.cert, key: credentials.key },
      readProblem: toProblem(error, "GET").body,
      writeProblem: toProblem(error, "POST").body,
    });
  }

  /** Resolves once the port is free. Later reports are ignored. */
  async close(): Promise<void> {
    const worker = this.#worker;
    this.#isClosed = true;
    this.#worker = null;
    if (worker === null) return;
    await this.#send(worker, { kind: "close" });
    worker.terminate();
  }

  #send(worker: Worker, order: StartupOrder): Promise<unknown> {
    const exchange = () =>
      new Promise((resolve, reject) => {
        worker.onmessage = resolve;
        worker.onerror = ({ message }) => reject(new Error(message));
        worker.postMessage(order);
      });
    this.#orders = this.#orders.then(exchange);
    return this.#orders;
  }
}

/** Whether loading a data directory may take long enough to fail a probe. */
export function isSlowToLoad(directory: Pick<FileSystem, "list" | "describe">): boolean {
  try {
    const names = directory.list().filter((name) => name !== RESERVE_FILE);
    const sizes = names.map((name) => statSync(directory.describe(name)).size);
    return sizes.reduce((sum, size) => sum + size, 0) >= SLOW_LOAD_BYTES;
  } catch {
    // Opening the store reports an unreadable directory, with advice.
    return false;
  }
}
