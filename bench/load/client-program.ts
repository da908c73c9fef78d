/** Builds and controls the programs that call a store through a client library, on Node. */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { within } from "../../test/cluster/harness/deadline";
import { killOnExit, withoutTuning } from "../peers/daemon";
import { projectRoot } from "../revision";
import type { ClosedLoop, OpenLoop } from "./callers";
import type { LockLoad } from "./lock-program";
import type { ClientChoice, LoadReport } from "./protocol";
import type { QueueLoad } from "./queue-program";
import type { ReadLoad } from "./read-program";

/** The loads that each program accepts. */
export interface ProgramLoads {
  readonly "callers-program": ClosedLoop | OpenLoop;
  readonly "lock-program": LockLoad;
  readonly "queue-program": QueueLoad;
  readonly "read-program": ReadLoad;
}
export type ProgramName = keyof ProgramLoads;

const PROGRAMS: readonly ProgramName[] = [
  "callers-program",
  "lock-program",
  "queue-program",
  "read-program",
];
/** Inside the repository, so that the programs find the peers' client libraries. */
const FOLDER = join(projectRoot, "dist/bench");
/** Far longer than any load takes. */
const LOAD_MS_MAX = 300_000;

/** Bundles the programs, because Node cannot resolve imports without an extension. */
export async function buildClientPrograms(): Promise<void> {
  await Bun.build({
    entrypoints: PROGRAMS.map((name) => join(import.meta.dir, `${name}.ts`)),
    outdir: FOLDER,
    target: "node",
    packages: "external",
  });
}

export class ClientProgram<Name extends ProgramName> implements AsyncDisposable {
  readonly #child: Bun.Subprocess<"pipe", "pipe", "inherit">;
  readonly #reports: AsyncIterator<string>;

  constructor(name: Name, choice: ClientChoice) {
    this.#child = Bun.spawn(["node", join(FOLDER, `${name}.js`), JSON.stringify(choice)], {
      env: withoutTuning(process.env),
      stdio: ["pipe", "pipe", "inherit"],
    });
    killOnExit(this.#child);
    const input = Readable.from(this.#child.stdout);
    this.#reports = createInterface({ input })[Symbol.asyncIterator]();
  }

  /** Runs a load to completion. Throws if the program exits or hangs instead. */
  async run(load: ProgramLoads[Name]): Promise<LoadReport> {
    this.#child.stdin.write(`${JSON.stringify(load)}\n`);
    await this.#child.stdin.flush();
    const line = await within(LOAD_MS_MAX, this.#reports.next());
    if (line === null) throw new Error(`the load did not finish within ${LOAD_MS_MAX} ms`);
    if (line.done) throw new Error(`the client program exited with ${await this.#child.exited}`);
    return JSON.parse(line.value);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.exited;
  }
}
