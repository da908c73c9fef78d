/**
 * Runs the nodes of a local cluster for `balsa dev` and `npm start`. A node that dies is not
 * restarted, and the others keep running. The first stop signal is forwarded to all nodes, and the
 * runner waits for them to shut down.
 */
import { existsSync, rmSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { createClient } from "../../client/index";
import { type LogStream, logStreamTo } from "../process/log-stream";
import { listenForStop, onStopSignal, RUNNER_VARIABLE } from "../process/stop-signals";

export interface DevNode {
  /** A name such as `n1`. */
  readonly name: string;
  readonly command: readonly string[];
  /** The API address for readiness checks, or null if unknown. */
  readonly api: string | null;
  /** The CA certificate as PEM, if the API uses TLS. */
  readonly ca?: string;
}

export interface DevOptions {
  /** The working directory of the nodes. */
  readonly folder: string;
  /** The control socket for `dev kill` and `dev start`. It is created only if its folder exists. */
  readonly socket: string;
}

/** How long to wait for the remaining output to be flushed. */
const FINISH_MS = 500;
const READY_POLL_MS = 100;
const FIND_LEADER_TIMEOUT_MS = 2_000;
const COLOURS = ["cyan", "magenta", "yellow", "green", "blue"] as const;
/** Makes the allocator keep freed memory for reuse, as the Procfile does. */
const ALLOCATOR_ENV = { MIMALLOC_PURGE_DELAY: "-1", MIMALLOC_PURGE_HOLES: "0" };

/** Returns the control socket's path. It is relative, because socket paths have a length limit. */
export const controlSocketPath = (data: string): string => relative("", join(data, "dev.sock"));

/**
 * Sends `kill` or `start` to the runner. `node` is an ID, `leader` or `all`. Throws if no runner
 * responds or it rejects the request.
 */
export async function controlDev(data: string, action: string, node: string): Promise<string> {
  const unix = controlSocketPath(data);
  const missing = `no balsa dev or npm start is running for ${resolve(data)}`;
  if (!existsSync(unix)) throw new Error(missing);
  const init = { unix, method: "POST", proxy: false };
  const response = await fetch(`http://localhost/${action}/${node}`, init).catch(() => null);
  if (response === null) throw new Error(missing);
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text;
}

/**
 * Runs `nodes` until a stop signal arrives or all have exited, and returns the exit code. Throws if
 * another runner is using the socket.
 */
export async function runNodes(
  nodes: readonly DevNode[],
  { folder, socket }: DevOptions,
): Promise<number> {
  const log = logStreamTo(1);
  const runner = new Runner(nodes, folder, log);
  const control = await listen(socket, runner);
  onStopSignal((signal) => runner.stop(signal === "SIGHUP" ? "SIGTERM" : signal));
  listenForStop();
  runner.start("all");
  void runner.printWhenReady();
  const exitCode = await runner.exitCode;
  await control?.stop(true);
  if (control !== null) rmSync(socket, { force: true });
  log.finish(FINISH_MS);
  return exitCode;
}

/** Opens the control socket, or returns null if its folder is missing. Throws if it is in use. */
async function listen(unix: string, runner: Runner) {
  if (!existsSync(dirname(unix))) return null;
  const response = existsSync(unix) ? fetch("http://localhost/", { unix, proxy: false }) : null;
  if (await response?.catch(() => null)) {
    throw new Error(`the nodes under ${resolve(dirname(unix))} are already running`);
  }
  // A runner that was killed leaves its socket.
  rmSync(unix, { force: true });
  return Bun.serve({
    unix,
    routes: {
      "/kill/:node": async ({ params }) => new Response(await runner.kill(params.node)),
      "/start/:node": ({ params }) => new Response(runner.start(params.node)),
    },
    error: ({ message }) => new Response(message, { status: 409 }),
  });
}

const parseNodeId = ({ name }: DevNode): string => name.replace(/^n/, "");

type Process = Bun.Subprocess<"ignore", "pipe", "pipe">;

class Runner {
  /** Resolves with the exit code when the last node is gone. */
  readonly exitCode: Promise<number>;
  readonly #resolveExitCode: (exitCode: number) => void;
  readonly #running = new Map<string, Process>();
  #stopSignal: NodeJS.Signals | null = null;
  #isGraceful = true;
  /** Set by `kill`. The runner then stays alive without nodes, so that they can be restarted. */
  #hasKilledNode = false;

  constructor(
    private readonly nodes: readonly DevNode[],
    private readonly folder: string,
    private readonly log: LogStream,
  ) {
    const { promise, resolve } = Promise.withResolvers<number>();
    this.exitCode = promise;
    this.#resolveExitCode = resolve;
  }

  /** Starts the node `n2` or `2`, or `all` stopped nodes. Throws if it is unknown or running. */
  start(name: string): string {
    const isDown = (node: DevNode) => !this.#running.has(node.name);
    const nodes = name === "all" ? this.nodes.filter(isDown) : [this.#find(name)];
    if (!nodes.every(isDown)) throw new Error(`node ${name} is already running`);
    for (const node of nodes) {
      const child = Bun.spawn([...node.command], {
        cwd: this.folder,
        env: { ...ALLOCATOR_ENV, ...process.env, [RUNNER_VARIABLE]: `${process.pid}` },
        stdio: ["ignore", "pipe", "pipe"],
      });
      this.#running.set(node.name, child);
      this.#printLine(node, `running as process ${child.pid}`);
      void this.#supervise(node, child);
    }
    if (nodes.length === 0) return "all nodes are already running";
    return nodes.map((node) => `started node ${parseNodeId(node)}`).join("\n");
  }

  /** Sends SIGKILL to a node or to the `leader`. Throws if it is not running. */
  async kill(name: string): Promise<string> {
    const node = this.#find(name === "leader" ? await this.#findLeader() : name);
    const child = this.#running.get(node.name);
    if (child === undefined) throw new Error(`node ${parseNodeId(node)} is not running`);
    this.#hasKilledNode = true;
    child.kill("SIGKILL");
    return `killed node ${parseNodeId(node)}`;
  }

  /** Forwards the first stop signal to all nodes. */
  stop(signal: NodeJS.Signals): void {
    if (this.#stopSignal !== null) return;
    this.#stopSignal = signal;
    for (const child of this.#running.values()) child.kill(signal);
    if (this.#running.size === 0) this.#resolveExitCode(0);
  }

  /** Prints the dashboard URL once every node is ready. */
  async printWhenReady(): Promise<void> {
    const startedAtMs = performance.now();
    const addresses = this.nodes.flatMap(({ api }) => api ?? []);
    const [first] = addresses;
    const { ca } = this;
    const scheme = ca === undefined ? "http" : "https";
    const tls = ca === undefined ? {} : { tls: { ca } };
    const isReady = (api: string) =>
      fetch(`${scheme}://${api}/readyz`, { proxy: false, ...tls }).then(
        ({ ok }) => ok,
        () => false,
      );
    while (
      first !== undefined &&
      this.#running.size === this.nodes.length &&
      this.#stopSignal === null
    ) {
      await Bun.sleep(READY_POLL_MS);
      if (!(await Promise.all(addresses.map(isReady))).every(Boolean)) continue;
      const seconds = ((performance.now() - startedAtMs) / 1_000).toFixed(1);
      this.log.write(`\nready in ${seconds} s: dashboard ${scheme}://${first}/\n\n`);
      return;
    }
  }

  private get ca(): string | undefined {
    return this.nodes[0]?.ca;
  }

  #find(name: string): DevNode {
    const found = this.nodes.find((node) => node.name === name || parseNodeId(node) === name);
    if (found === undefined) throw new Error(`there is no node ${name}`);
    return found;
  }

  async #findLeader(): Promise<string> {
    const endpoints = this.nodes.flatMap(({ api }) => api ?? []);
    const ca = this.ca === undefined ? {} : { ca: this.ca };
    const client = createClient({ endpoints, timeoutMs: FIND_LEADER_TIMEOUT_MS, ...ca });
    const { leader } = await client.status();
    if (leader === null) throw new Error("there is no leader");
    return `${leader.id}`;
  }

  async #supervise(node: DevNode, child: Process): Promise<void> {
    const relayed = Promise.all([child.stdout, child.stderr].map((out) => this.#relay(node, out)));
    await child.exited;
    // A child process of the node may still hold the pipe open.
    await Promise.race([relayed, Bun.sleep(FINISH_MS)]);
    this.#running.delete(node.name);
    const { exitCode, signalCode } = child;
    const ended = signalCode === null ? `exited ${exitCode}` : `was killed by ${signalCode}`;
    if (this.#stopSignal !== null) {
      // A node that is still starting dies from the signal itself, which is a clean stop.
      this.#isGraceful &&= exitCode === 0 || signalCode === this.#stopSignal;
      this.#printLine(node, ended);
    } else {
      const others =
        this.#running.size > 0 ? "the other nodes keep running" : "no nodes are running";
      // npm sets this variable for what it runs; then `balsa` need not be on the PATH.
      const balsa = process.env.npm_execpath === undefined ? "balsa" : "npx balsa";
      const again = `${balsa} dev start ${parseNodeId(node)}`;
      this.#printLine(node, `${ended}; ${others}. Start it again with: ${again}`);
    }
    if (this.#running.size > 0 || (this.#hasKilledNode && this.#stopSignal === null)) return;
    this.#resolveExitCode(this.#stopSignal !== null && this.#isGraceful ? 0 : 1);
  }

  async #relay(node: DevNode, output: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<void> {
    let rest = "";
    for await (const text of output.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) this.#printLine(node, line);
    }
    if (rest !== "") this.#printLine(node, rest);
  }

  #printLine(node: DevNode, line: string): void {
    const { columns, isTTY } = process.stdout;
    if (!isTTY) {
      this.log.write(`[${node.name}] ${line}\n`);
      return;
    }
    const colour = COLOURS[this.nodes.indexOf(node) % COLOURS.length] ?? "cyan";
    const reset = "\u001b[0m";
    const label = `${Bun.color(colour, "ansi-16") ?? ""}${node.name}${reset}`;
    this.log.write(`${label} ${shortLine(line, columns - node.name.length - 1)}\n`);
  }
}

/** Shortens a log line to its time and message, truncated to `columns`. */
export function shortLine(line: string, columns: number): string {
  const [, time, level, message] = /^(\S+T\S+Z) (\w+) +node=\d+ (.*)$/.exec(line) ?? [];
  if (time === undefined || message === undefined) return line;
  const clock = new Date(time).toTimeString().slice(0, 8);
  // Warnings are not truncated, because they end with advice for the operator.
  if (level !== "info") return `${clock} ${level}: ${message}`;
  const text = `${clock} ${message.split(" | ", 1)[0]}`;
  return text.length > columns ? `${text.slice(0, columns - 1)}…` : text;
}
