/**
 * `balsa/server`: runs a durable node inside a Bun application. See
 * `docs/applications/embedding.md`.
 */
import { resolve } from "node:path";
import type { StreamNetwork } from "../actors/links/stream";
import type { Clock } from "../actors/runtime/clock";
import { formatAddress, isWildcard, parseHostAndPort } from "../base/addresses";
import { type Client, type ClientOptions, createClient } from "../client/index";
import { bunClock } from "../platform/clock";
import { setKeepsProcessAlive } from "../platform/outside/threads";
import { type Config, readInvocation, withSingleNode } from "./config/config";
import { badFlag } from "./config/flags";
import { launchNode, type ObservedNode, type RunningNode, stopNode } from "./node/launch-node";
import { useBundledPages } from "./pages/static-files";
import { describeFatalError } from "./process/exit";

export interface ServerOptions {
  /** The data directory. It is created if necessary, and reopened if it has data. */
  readonly data: string;
  /** The listen address of the HTTP API and the dashboard. Default: a free port on 127.0.0.1. */
  readonly api?: string | undefined;
  /** More flags of `balsa serve`, such as `["--quota-bytes", "512MiB"]`. */
  readonly flags?: readonly string[] | undefined;
  /** Options for the returned client, such as its `token`. */
  readonly client?: Partial<ClientOptions> | undefined;
  /** Receives each log line. Default: `console.error`. The default level is `warn`. */
  readonly log?: ((line: string) => void) | undefined;
  /** Called after the node has stopped by itself, for example because its disk failed. */
  readonly onFailure?: ((error: Error) => void) | undefined;
}

/** A node in this process. It keeps the process alive until it is closed. */
export interface Server {
  readonly client: Client;
  /** The URL of the HTTP API and the dashboard. */
  readonly url: string;
  /** Finishes the requests in flight, then closes the ports and the data directory. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

const OPTIONS = ["data", "api", "flags", "client", "log", "onFailure"];
const ANY_PORT = "127.0.0.1:0";

useBundledPages(() => {
  try {
    // A bundler copies this file into the application. Inside `try`, it tolerates its absence.
    return require("../../dist/server/pages.json");
  } catch {
    // Only a checkout that has not been built lacks it.
    return {};
  }
});

/** A node that can outlive the evaluation of this module that started it. */
interface HotNode {
  readonly node: EmbeddedNode;
  /** Identifies the evaluation that uses the node. */
  readonly owner: symbol;
}

const EVALUATION = Symbol();
const HOT_NODES = Symbol.for("balsa.hotNodes");
const globals = globalThis as { [HOT_NODES]?: Map<string, Promise<HotNode>> };

/**
 * Starts a node. Throws an error with a `code`, such as `data_locked`, `port_in_use` or `bad_flag`.
 * After a reload by `bun --hot`, it returns the node that is still running.
 *
 * @example
 * const balsa = await startServer({ data: "./data/balsa" });
 * await balsa.client.set("greeting", "hello");
 */
export async function startServer(options: ServerOptions): Promise<Server> {
  const config = readConfig(options);
  const isHot = process.execArgv.includes("--hot");
  const node = isHot ? await adoptNode(options) : new EmbeddedNode(options);
  const { server } = await node.start(config);
  const close = () => node.close();
  try {
    const url = urlOf(config, server.apiAddress);
    const client = createClient({ endpoints: [url], ...options.client });
    return { client, url, close, [Symbol.asyncDispose]: close };
  } catch (error) {
    await close();
    throw error;
  }
}

/**
 * `bun --hot` evaluates all modules again, but keeps the global object and the running node.
 * Returns that node if its settings are unchanged. Otherwise closes it, and returns a new one.
 */
async function adoptNode(options: ServerOptions): Promise<EmbeddedNode> {
  globals[HOT_NODES] ??= new Map();
  const directory = resolve(options.data);
  const previous = globals[HOT_NODES].get(directory);
  let node = new EmbeddedNode(options);
  const adopt = async (): Promise<HotNode> => {
    const hot = await previous;
    // A second call from the same code fails with `data_locked`, as it would in production.
    if (hot?.owner === EVALUATION && !hot.node.isClosed) return hot;
    if (hot?.node.adopt(options)) node = hot.node;
    // If the old node cannot release the directory, the start of the new one reports that.
    else await hot?.node.close().catch(() => {});
    return { node, owner: EVALUATION };
  };
  const adopted = adopt();
  globals[HOT_NODES].set(directory, adopted);
  await adopted;
  return node;
}

class EmbeddedNode {
  #opened: ObservedNode | null = null;
  #running: Promise<RunningNode> | null = null;
  #closed: Promise<void> | null = null;
  /** Set once the node's timers must not fire any more: its files may have a new owner. */
  #isHalted = false;
  readonly #timers = new Set<unknown>();

  constructor(private options: ServerOptions) {}

  /** Whether the node has failed to start, is stopping or has stopped. */
  get isClosed(): boolean {
    return this.#isHalted || this.#closed !== null;
  }

  /** Switches to the callbacks of `options`. Returns false if they need a new node. */
  adopt(options: ServerOptions): boolean {
    const settingsOf = ({ api, flags = [] }: ServerOptions) => JSON.stringify([api, flags]);
    if (this.isClosed || settingsOf(options) !== settingsOf(this.options)) return false;
    this.options = options;
    return true;
  }

  start(config: Config): Promise<RunningNode> {
    setKeepsProcessAlive(true);
    this.#running ??= launchNode(config, {
      clock: this.#clock(),
      onOpened: (opened) => {
        this.#opened = opened;
      },
      writeLog: (line) => this.#log(line.trimEnd()),
      onFatal: (error) => this.#fail(error),
      onRemoved: (line) => this.#fail(new Error(line), line),
      wrapNetwork: config.peer?.port === 0 ? withoutPort : undefined,
    }).catch((error) => this.#abandonStart(error));
    return this.#running;
  }

  /** Releases the directory before the application hears of the error, because it may try again. */
  async #abandonStart(error: unknown): Promise<never> {
    this.#opened?.monitor.end("failed", describeFatalError(error));
    await this.#opened?.node.stop();
    this.#halt();
    throw error;
  }

  close(): Promise<void> {
    this.#closed ??= this.#stop(async (running) => {
      await running.node.handOver();
      await stopNode(running);
    });
    return this.#closed;
  }

  /** Stops at once, as `balsa serve` would exit. Other members see a crashed node. */
  #fail(cause: unknown, reason: string = describeFatalError(cause)): void {
    this.#log(`balsa: ${reason}`);
    if (this.#closed !== null) return;
    this.#closed = this.#stop(async ({ node, monitor, server }) => {
      monitor.end("failed", reason);
      await Promise.all([node.stop(), server.stop(0)]);
    });
    const error = cause instanceof Error ? cause : new Error(reason);
    const report = () => this.options.onFailure?.(error);
    void this.#closed.then(report, report);
  }

  async #stop(stop: (running: RunningNode) => Promise<void>): Promise<void> {
    try {
      if (this.#running !== null) await stop(await this.#running);
    } finally {
      this.#halt();
    }
  }

  #halt(): void {
    this.#isHalted = true;
    for (const timer of this.#timers) bunClock.clearTimeout(timer);
    this.#timers.clear();
    // A call to a hung mount or name server must not keep the application from exiting.
    setKeepsProcessAlive(false);
  }

  /** Returns false if the line was dropped. A failing logger must not stop the node. */
  #log(line: string): boolean {
    try {
      (this.options.log ?? console.error)(line);
      return true;
    } catch {
      return false;
    }
  }

  /** A clock whose timers end with the node, and whose exceptions stop only the node. */
  #clock(): Clock {
    const run = (callback: () => void) => {
      try {
        if (!this.#isHalted) callback();
      } catch (error) {
        this.#fail(error);
      }
    };
    return {
      ...bunClock,
      setTimeout: (callback, delayMs) => {
        if (this.#isHalted) return undefined;
        const timer = bunClock.setTimeout(() => {
          this.#timers.delete(timer);
          run(callback);
        }, delayMs);
        this.#timers.add(timer);
        return timer;
      },
      clearTimeout: (timer) => {
        this.#timers.delete(timer);
        bunClock.clearTimeout(timer);
      },
      defer: (callback) => bunClock.defer(() => run(callback)),
    };
  }
}

/** Ignores a node's `BALSA_*` variables, because the environment belongs to the application. */
function readConfig(options: ServerOptions): Config {
  if (typeof options?.data !== "string" || options.data === "") {
    throw new TypeError('startServer needs a data directory: startServer({ data: "./data" })');
  }
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) {
    throw new TypeError(`startServer has no option ${unknown}; it has ${OPTIONS.join(", ")}`);
  }
  const { api, data, flags = [] } = options;
  if (!Array.isArray(flags)) throw new TypeError('flags must be an array: ["--flag", "value"]');
  for (const name of ["log", "onFailure"] as const) {
    const isValid = options[name] === undefined || typeof options[name] === "function";
    if (!isValid) throw new TypeError(`${name} must be a function`);
  }
  const given = [`--data=${data}`, ...(api === undefined ? [] : [`--api=${api}`]), ...flags];
  const fallback = (name: string, value: string) =>
    given.some((arg) => arg.split("=", 1)[0] === name) ? [] : [name, value];
  const args = withSingleNode(given, {});
  const isAlone = args.length > given.length;
  const defaults = [
    ...fallback("--api", ANY_PORT),
    ...fallback("--log-level", "warn"),
    ...(isAlone ? fallback("--peer", ANY_PORT) : []),
  ];
  const invocation = readInvocation([...args, ...defaults], {});
  if (invocation.kind === "runNamed") {
    throw badFlag("startServer does not support --name and --peers: use --id and --cluster");
  }
  if (invocation.kind !== "run") throw badFlag(`--${invocation.kind} does not start a node`);
  return invocation.config;
}

/**
 * No member can find a peer port that changes with each start, as that of a node that runs alone.
 * It stays closed, because a local program could use it to bypass the accounts.
 */
const withoutPort = (network: StreamNetwork): StreamNetwork => ({
  ...network,
  listen: (address) => ({ address, stop() {} }),
});

function urlOf({ api, apiCertificate }: Config, bound: string): string {
  const host = isWildcard(api.host) ? "127.0.0.1" : api.host;
  const address = formatAddress(host, parseHostAndPort(bound)?.port ?? 0);
  return `${apiCertificate === null ? "http" : "https"}://${address}`;
}
