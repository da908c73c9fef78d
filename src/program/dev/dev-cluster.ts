/**
 * Runs a local cluster. It has three supervisors, one for each founder. `balsa dev` and `npm start`
 * run all three in one process, and each line of the Procfile runs one. A process manager therefore
 * sees no exit when a node is killed.
 *
 * The `dev` commands reach the supervisors through Unix sockets in the data folder, and each
 * supervisor has an IPC channel to its nodes. A partition exists only in memory: a node or a
 * supervisor that restarts gets it from the survivors, and it ends when the whole cluster stops.
 */
import { mkdirSync } from "node:fs";
import { checkLockSupport } from "../../platform/directory-lock";
import type { DevOptions } from "../cli/commands/dev";
import { UsageError } from "../cli/exit-codes";
import { type LogStream, logStreamTo } from "../process/log-stream";
import { onStopSignal } from "../process/stop-signals";
import { adviseOtherPorts, describeRunning } from "./advice";
import { FOUNDERS, Layout } from "./layout";
import { labelLine } from "./output";
import { callSupervisor, callSupervisors } from "./protocol";
import { Supervisor, type SupervisorHost } from "./supervisor";

/** How long to wait for the remaining output to be flushed. */
const FINISH_MS = 500;
const KEEP_ALIVE_MS = 3_600_000;
const POLL_MS = 100;

/**
 * Runs the supervisor of the founder `only`, or all of them, and exits the process when they have
 * stopped. Throws if the ports or the data are in use.
 */
export async function runDev(options: DevOptions, only?: string): Promise<never> {
  checkLockSupport();
  const founders = FOUNDERS.filter((id) => [undefined, `${id}`, `n${id}`].includes(only));
  if (founders.length === 0) throw new UsageError(`dev run takes one of ${FOUNDERS.join(", ")}`);
  const layout = new Layout(options);
  for (const id of founders) await assertFreePorts(layout, id, only !== undefined);
  mkdirSync(options.data, { recursive: true });
  for (const id of only === undefined ? [] : founders) {
    const state = await callSupervisor(options.data, id, { kind: "state" });
    if (state !== null) process.exit(await runInCluster(options.data, id));
  }
  const log = logStreamTo(1);
  const exitCode = Promise.withResolvers<number>();
  const host: SupervisorHost = {
    print: (id, line) => log.write(labelLine(id, line)),
    onExit: (code, isLost) => {
      if (supervisors.some((each) => each.hasRunningNode || each.hasKilledNode)) return true;
      // A line reports its node's failure, but outlives a node that was killed or stopped. It also
      // outlives a lost node, because foreman would stop the cluster that must replace it.
      const failure = only === undefined ? 1 : isLost ? null : code;
      if (failure) exitCode.resolve(failure);
      return !failure;
    },
  };
  const supervisors = founders.map((id) => new Supervisor(id, layout, host));
  for (const supervisor of supervisors) await supervisor.open();
  onStopSignal(async (signal) => {
    onStopSignal(() => {});
    const forwarded = signal === "SIGHUP" ? "SIGTERM" : signal;
    const results = await Promise.all(supervisors.map((each) => each.stop(forwarded)));
    exitCode.resolve(results.every(Boolean) ? 0 : 1);
  });
  if (founders[0] === FOUNDERS[0]) void printWhenReady(layout, log);
  for (const supervisor of supervisors) supervisor.startAll();
  // Keeps the process alive while no node runs. The sockets do not, so that a failed start exits.
  setInterval(() => {}, KEEP_ALIVE_MS);
  const code = await exitCode.promise;
  log.finish(FINISH_MS);
  return process.exit(code);
}

async function assertFreePorts(layout: Layout, founder: number, isLine: boolean): Promise<void> {
  const port = layout.findTakenPort(founder);
  if (port === undefined) return;
  const state = await callSupervisor(layout.options.data, founder, { kind: "state" });
  if (state !== null) throw new Error(describeRunning(layout));
  const advice = adviseOtherPorts(layout, isLine);
  throw new Error(`port ${port} is in use; stop its process, or ${advice}`);
}

/**
 * Restarts a founder under its running supervisor, so that partitions still apply to it. Forwards
 * stop signals to the node, and returns its exit code.
 */
async function runInCluster(data: string, id: number): Promise<number> {
  let kind: "state" | "stop" = "state";
  onStopSignal(() => {
    kind = "stop";
  });
  await callSupervisor(data, id, { kind: "start", id });
  process.stdout.write(`started node ${id}; the running cluster prints its log\n`);
  for (;;) {
    const request = { kind, id };
    kind = "state";
    const node = (await callSupervisor(data, id, request))?.nodes.find((each) => each.id === id);
    if (!node?.isRunning) return node?.exitCode ?? 0;
    await Bun.sleep(POLL_MS);
  }
}

/** Prints the dashboard URL once every node is ready. */
async function printWhenReady(layout: Layout, log: LogStream): Promise<void> {
  const { data, hasTls } = layout.options;
  if (hasTls) log.write(`to use the CLI: export BALSA_CA=${layout.caFile}\n`);
  const startedAtMs = performance.now();
  for (;;) {
    await Bun.sleep(POLL_MS);
    const states = await callSupervisors(data, { kind: "state" }).catch(() => []);
    const nodes = states.flatMap((state) => state.nodes);
    if (states.length < FOUNDERS.length || !nodes.every(({ report }) => report?.isReady)) continue;
    const seconds = ((performance.now() - startedAtMs) / 1_000).toFixed(1);
    const first = Math.min(...nodes.map(({ id }) => id));
    log.write(`\nready in ${seconds} s: dashboard ${layout.url(first)}/\n\n`);
    return;
  }
}
