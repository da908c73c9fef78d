/** An application outside the checkout, with the packed client and a node of its own. */
import { expect } from "bun:test";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, createClient } from "../../../../src/client";
import { withCluster } from "../../harness/cluster";
import { eventually } from "../../harness/deadline";
import { freePort } from "../../harness/ports";
import { environment, run } from "../without-bun";

const WAIT_MS_MAX = 60_000;
const CONCURRENT_REQUESTS = 50;
/** The limit in `operations.mjs`. */
const ALLOWED_REQUESTS = 40;

export interface ApplicationOptions {
  /** A folder in `apps`. */
  readonly source: string;
  /** What npm installs: the packed client, and pinned versions of the host. */
  readonly packages: readonly string[];
}

/** Installs an application, runs `scenario`, and removes everything that it has started. */
export function withApplication(
  { packages, source }: ApplicationOptions,
  scenario: (application: Application) => Promise<void>,
): Promise<void> {
  return withCluster({ size: 1 }, async (cluster) => {
    const application = new Application(`127.0.0.1:${cluster.node(1).apiPort}`);
    try {
      const { folder } = application;
      cpSync(join(import.meta.dir, "apps", source), folder, { recursive: true });
      cpSync(join(import.meta.dir, "apps/operations.mjs"), join(folder, "operations.mjs"));
      application.write("package.json", '{"private":true,"type":"module"}');
      const flags = ["--ignore-scripts", "--no-audit", "--no-fund"];
      await run(folder, "npm", "install", ...flags, ...packages);
      await scenario(application);
    } catch (error) {
      console.error(application.output);
      throw error;
    } finally {
      await application.dispose();
    }
  });
}

export class Application {
  readonly folder = mkdtempSync(join(tmpdir(), "balsa-host-"));
  readonly port = freePort();
  /** A client outside the application. */
  readonly client: Client;
  /** What its programs have printed, on both streams. */
  output = "";
  private readonly stops: (() => Promise<unknown>)[] = [];

  constructor(readonly endpoint: string) {
    this.client = createClient({ endpoints: [endpoint] });
  }

  read(file: string): string {
    return readFileSync(join(this.folder, file), "utf8");
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.folder, file), text);
  }

  /** Runs a program to completion, and returns its output. Throws if it fails. */
  async run(program: string, ...args: readonly string[]): Promise<string> {
    const start = this.output.length;
    const [code] = await this.spawn(program, args);
    if (code !== 0) throw new Error(`${program} exited with ${code}`);
    return this.output.slice(start);
  }

  /** Starts a server, and waits until it responds on `port`. */
  async serve(program: string, ...args: readonly string[]): Promise<void> {
    void this.spawn(program, args);
    await eventually(`${program} to respond`, WAIT_MS_MAX, () => this.fetch("/?key=ready"));
  }

  fetch(path: string, headers: Record<string, string> = {}, method = "GET"): Promise<Response> {
    const signal = AbortSignal.timeout(WAIT_MS_MAX);
    return fetch(`http://127.0.0.1:${this.port}${path}`, { headers, method, signal });
  }

  /** Returns the result in a response, or else the status and the start of the body. */
  async request(path: string, query: Record<string, string> = {}): Promise<string> {
    const response = await this.fetch(`${path}?${new URLSearchParams(query)}`);
    const text = await response.text();
    return /result\((.*?)\)/.exec(text)?.[1] ?? `${response.status} ${text.slice(0, 300)}`;
  }

  /** Checks that `path` writes, reads changes made elsewhere, and serves concurrent requests. */
  async checkRoute(path: string): Promise<void> {
    const key = `route${path}color`;
    expect(await this.request(path, { key })).toBe("absent");
    expect(await this.request(path, { op: "set", key, value: "blue" })).toBe(key);
    expect((await this.client.get(key))?.value).toBe("blue");
    expect(await this.request(path, { key })).toBe("blue");
    await this.client.set(key, "green");
    expect(await this.request(path, { key })).toBe("green");
    expect(await this.request(path, { op: "reread", key, value: "red" })).toBe("red");

    const count = () => this.request(path, { op: "count", key: `route${path}count` });
    const results = await Promise.all(Array.from({ length: CONCURRENT_REQUESTS }, count));
    expect(results.filter((result) => !/^\d+,(true|false)$/.test(result))).toEqual([]);
    const counts = results.map((result) => Number.parseInt(result, 10));
    expect(counts.toSorted((a, b) => a - b)).toEqual(counts.map((_, index) => index + 1));
    expect(results.filter((result) => result.endsWith("true"))).toHaveLength(ALLOWED_REQUESTS);
  }

  async dispose(): Promise<void> {
    await Promise.all(this.stops.map((stop) => stop()));
    rmSync(this.folder, { recursive: true });
  }

  /** Each program leads a process group, because launchers leave the work to a child. */
  private spawn(program: string, args: readonly string[]): Promise<unknown[]> {
    const env = {
      ...environment,
      PATH: `${join(this.folder, "node_modules/.bin")}:${environment.PATH}`,
      NODE_ENV: undefined,
      NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dir, "loopback-only.cjs"))}`,
      BALSA_ENDPOINTS: this.endpoint,
      HOST: "127.0.0.1",
      PORT: `${this.port}`,
      DENO_DIR: join(this.folder, ".deno"),
      DENO_NO_UPDATE_CHECK: "1",
      NEXT_IGNORE_INCORRECT_LOCKFILE: "1",
      NEXT_TELEMETRY_DISABLED: "1",
      NO_COLOR: "1",
    };
    const child = spawn(program, args, { cwd: this.folder, detached: true, env });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text) => {
        this.output += text;
      });
    }
    const closed = once(child, "close");
    this.stops.push(() => {
      const isRunning = child.exitCode === null && child.signalCode === null;
      if (isRunning && child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
      return closed.catch(() => {});
    });
    return closed;
  }
}
