/** One pass of one scenario: its processes, their data, and the order of its measurements. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClientProgram, type ProgramName } from "./load/client-program";
import type { ClientChoice, LoadReport } from "./load/protocol";
import { type Peer, whileRunning } from "./peers/peer";
import { readCpuSeconds, waitUntilIdle } from "./peers/usage";
import { type Metrics, ROUNDS, type Sample, type SystemName } from "./results";
import { orderOfRound } from "./rounds";
import { undisturbed } from "./standstill";

export interface System {
  readonly name: SystemName;
  readonly peer: Peer;
}

/** Loads to compare on several systems. */
export interface Comparison<Load, Compared extends System> {
  readonly loads: readonly Load[];
  readonly systemsOf: (load: Load) => readonly Compared[];
  /** The length of each warm-up round of a load, on one system. */
  readonly warmUpSeconds: (load: Load) => number;
  /** The length of each measured round. */
  readonly seconds: number;
  readonly run: (system: Compared, load: Load, seconds: number) => Promise<LoadReport>;
}

/** Code that one load has optimized can be deoptimized by the next, so each is warmed up twice. */
const WARM_UP_ROUNDS = 2;
const QUICK_SECONDS = 0.25;
const DIGITS_KEPT = 4;

export class Lab implements AsyncDisposable {
  readonly samples: Sample[] = [];
  /** Failed requests and unexpected elections, which invalidate the run. */
  readonly failures: string[] = [];
  /** Disposed of when the pass ends. */
  readonly resources = new AsyncDisposableStack();
  readonly rounds: number;
  /** Holds all data and logs, on one disk. */
  readonly #folder = mkdtempSync(join(tmpdir(), "balsa-bench-"));
  readonly #removeFolder = (): void => rmSync(this.#folder, { recursive: true, force: true });

  constructor(
    /** Counts from 0. */
    readonly pass: number,
    readonly isQuick: boolean,
    readonly print: (line: string) => void,
  ) {
    this.rounds = isQuick ? 1 : ROUNDS;
    process.once("exit", this.#removeFolder);
  }

  /** Starts a peer on fresh data. */
  async start<Started extends Peer>(create: (folder: string) => Started): Promise<Started> {
    const peer = create(mkdtempSync(join(this.#folder, "peer-")));
    this.resources.defer(() => peer.stop());
    await peer.start();
    return peer;
  }

  startProgram<Name extends ProgramName>(name: Name, choice: ClientChoice): ClientProgram<Name> {
    return this.resources.use(new ClientProgram(name, choice));
  }

  /** Warms up every load on every system, and then measures them in alternating rounds. */
  async compare<Load extends { readonly name: string }, Compared extends System>(
    comparison: Comparison<Load, Compared>,
  ): Promise<void> {
    const { loads, run, systemsOf, warmUpSeconds } = comparison;
    for (let round = 0; round < (this.isQuick ? 0 : WARM_UP_ROUNDS); round++) {
      for (const { load, system } of orderOfRound(round, loads, systemsOf)) {
        await this.complete(load.name, system, run(system, load, warmUpSeconds(load)));
      }
    }
    const seconds = this.isQuick ? QUICK_SECONDS : comparison.seconds;
    for (let round = 0; round < this.rounds; round++) {
      const order = orderOfRound(this.pass * this.rounds + round, loads, systemsOf);
      for (const { load, system } of order) {
        const metrics = await this.measure(load.name, system, () => run(system, load, seconds));
        this.record(load.name, system.name, round, metrics);
      }
    }
  }

  /** Runs a load, and reports failures. The servers' CPU time includes work that they defer. */
  async measure(load: string, system: System, run: () => Promise<LoadReport>): Promise<Metrics> {
    const { name, peer } = system;
    const { cpuSeconds, elections, report } = await this.undisturbed(async () => {
      const term = await peer.term();
      const before = readCpuSeconds(peer.pids);
      const report = await whileRunning(peer, run());
      const cpuSeconds = (await waitUntilIdle(() => readCpuSeconds(peer.pids))) - before;
      return { cpuSeconds, report, elections: (await peer.term()) - term };
    });
    this.#check(load, system, report);
    if (elections > 0) this.fail(`${load}, ${name}: ${elections} elections`);
    return { ...report.metrics, serverCpuUs: (cpuSeconds * 1e6) / report.operations };
  }

  /** Waits for a load without measuring the servers, and reports failures. */
  async complete(load: string, system: System, running: Promise<LoadReport>): Promise<LoadReport> {
    const report = await whileRunning(system.peer, running);
    this.#check(load, system, report);
    return report;
  }

  /** Reports failed operations. Throws if none succeeded. */
  #check(load: string, { name }: System, { errors, operations }: LoadReport): void {
    if (operations === 0) throw new Error(`${load}, ${name}: no operation succeeded`);
    if (errors > 0) this.fail(`${load}, ${name}: ${errors} operations failed`);
  }

  record(load: string, system: SystemName, round: number, exact: Metrics): void {
    const metrics = Object.fromEntries(
      Object.entries(exact).map(([name, value]) => [name, Number(value.toPrecision(DIGITS_KEPT))]),
    );
    this.samples.push({ load, system, pass: this.pass, round, metrics });
    this.print(`${load}, ${system}: ${JSON.stringify(metrics)}`);
  }

  fail(reason: string): void {
    this.failures.push(reason);
    this.print(`ERROR: ${reason}`);
  }

  /** Runs `work`, repeating it if the machine stalled in the meantime. */
  undisturbed<Result>(work: () => Promise<Result>): Promise<Result> {
    return undisturbed(work, { print: this.print });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resources.disposeAsync();
    process.off("exit", this.#removeFolder);
    this.#removeFolder();
    // Otherwise the next scenario's first syncs would wait for these deletions.
    Bun.spawnSync(["sync", "--file-system", tmpdir()]);
  }
}
