/** The `dev` command, which runs a local cluster and injects faults into it. */
import { Argument, type CommandUnknownOpts } from "@commander-js/extra-typings";
import { readPort } from "../arguments";
import { printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { balsaCommand } from "../invocation";

const ACTIONS = ["kill", "start", "isolate", "heal", "add", "run"] as const;
type Action = (typeof ACTIONS)[number];

export const DEV_DEFAULTS = { data: "data", firstPort: 8081 };

export interface DevOptions {
  /** The parent folder of the nodes' data directories. */
  readonly data: string;
  readonly firstPort: number;
  /** Whether the nodes use TLS, with certificates in `certs` under `data`. */
  readonly hasTls: boolean;
}

export interface DevRequest {
  readonly data: string;
  readonly action: Exclude<Action, "run">;
  readonly nodes: readonly string[];
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal;
}

export interface DevResult {
  /** What happened. */
  readonly text: string;
  /** What to look at next. */
  readonly next: string;
}

export interface DevProgram {
  /** Runs a local cluster, or only one founder. Returns the exit code unless it exits first. */
  readonly runDev: (options: DevOptions, only?: string) => Promise<number>;
  readonly controlDev: (request: DevRequest) => Promise<DevResult>;
}

export function addDev(program: CommandUnknownOpts, cluster: DevProgram, run: Run): void {
  const meaning =
    "'kill' crashes nodes, and 'start' restarts them; 'isolate' drops the peer traffic " +
    "between them and the others, until 'heal'; 'add' adds a node and waits until it votes; " +
    "'run' runs one node as a line of the Procfile";
  const dev = program
    .command("dev")
    .description("run a cluster of three nodes on this machine; kill, isolate and add nodes")
    .addArgument(new Argument("[action]", meaning).choices(ACTIONS))
    .argument("[nodes...]", "node ids, or leader; omit them to start all stopped nodes")
    .option("--data <folder>", "data directory of the nodes", DEV_DEFAULTS.data)
    .option(
      "--port <port>",
      "the first node's API port; peer ports are 1000 above",
      readPort,
      DEV_DEFAULTS.firstPort,
    )
    .option("--tls", "use TLS, with certificates generated in the data directory")
    .action((action, nodes, { data, port, tls }) =>
      run(async (context) => {
        checkNodeCount(action, nodes.length);
        if (action === undefined || action === "run") {
          return cluster.runDev({ data, firstPort: port, hasTls: tls === true }, nodes[0]);
        }
        const { isJson, paint, signal, terminal, timeoutMs } = context;
        const result = await cluster.controlDev({ action, data, nodes, signal, timeoutMs });
        await printResult(context, result, () => `${result.text}\n`);
        if (!isJson) terminal.printError(paint("dim", `next: ${result.next}`));
        return undefined;
      }),
    );
  withExamples(dev, [
    "balsa dev",
    "balsa dev kill leader",
    "balsa dev start",
    "balsa dev isolate leader",
    "balsa dev heal",
    "balsa dev add",
  ]);
}

function checkNodeCount(action: Action | undefined, count: number): void {
  const dev = `${balsaCommand()} dev`;
  if ((action === "kill" || action === "isolate") && count === 0) {
    throw new UsageError(`which node? ${dev} ${action} 2, or ${dev} ${action} leader`);
  }
  if ((action === "heal" || action === "add") && count > 0) {
    throw new UsageError(`balsa dev ${action} takes no node`);
  }
  if (action === "run" && count !== 1) {
    throw new UsageError(`name one node, as in ${dev} run 2; ${dev} runs all of them`);
  }
}
