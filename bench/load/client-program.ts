/** Builds and controls the programs that call a store through a client library. */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { projectRoot } from "../revision";
import type { CallerLoad, CallerReport } from "./callers-program";
import { runToCompletion } from "./programs";

export type Runtime = "Node" | "Bun";

const PROGRAMS = ["callers-program", "large-requests-program", "queue-program"] as const;
/** Balsa's client as the package ships it. */
export const CLIENT_PATH = join(projectRoot, "dist/client/index.js");
/** Inside the repository, so that the programs find `etcd3` and `bullmq`. */
const FOLDER = join(projectRoot, "dist/bench");

/** Builds the client and the programs as JavaScript, because Node 20 cannot run TypeScript. */
export async function buildClientPrograms(): Promise<void> {
  await runToCompletion([process.execPath, join(projectRoot, "scripts/build.ts")]);
  await Bun.build({
    entrypoints: PROGRAMS.map((name) => join(import.meta.dir, `${name}.ts`)),
    outdir: FOLDER,
    target: "node",
    packages: "external",
  });
}

/** A running program. It reads commands from stdin and writes results to stdout, as JSON lines. */
export class ClientProgram implements AsyncDisposable {
  readonly #child: Bun.Subprocess<"pipe", "pipe", "inherit">;
  readonly #results: AsyncIterator<string>;

  constructor(runtime: Runtime, name: (typeof PROGRAMS)[number], options: object) {
    const executable = runtime === "Node" ? "node" : process.execPath;
    this.#child = Bun.spawn([executable, join(FOLDER, `${name}.js`), JSON.stringify(options)], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const input = Readable.from(this.#child.stdout);
    this.#results = createInterface({ input })[Symbol.asyncIterator]();
  }

  async send(command: unknown): Promise<void> {
    this.#child.stdin.write(`${JSON.stringify(command)}\n`);
    await this.#child.stdin.flush();
  }

  /** Sends a command and returns its result. Throws if the program exits instead. */
  async call<Result>(command: unknown): Promise<Result> {
    await this.send(command);
    const line = await this.#results.next();
    if (line.done) throw new Error(`the client program exited with ${await this.#child.exited}`);
    return JSON.parse(line.value);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.exited;
  }
}

/** Makes a `callers-program` run a load for as long as `work` takes. */
export async function runCallers(
  program: ClientProgram,
  load: CallerLoad,
  work: () => Promise<unknown>,
): Promise<CallerReport> {
  await program.send(load);
  await work();
  return program.call("stop");
}
