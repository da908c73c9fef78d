/** Runs a node on Bun: gives it files, sockets and a clock, serves its clients, and stops it. */

import { randomBytes, randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { PeerLinks } from "../../actors/links/peer-links";
import type { StreamNetwork } from "../../actors/links/stream";
import type { NodeActor } from "../../actors/node.actor";
import type { Clock } from "../../actors/runtime/clock";
import type { LogFacts, Logger } from "../../actors/runtime/logger";
import type { JoinInfo, NodeEnvironment, NodeSetup } from "../../assembly/node-setup";
import { openNode } from "../../assembly/open-node";
import { StartupError } from "../../model/errors";
import { type Address, diskId, START_ID_LIMIT, startId } from "../../model/types";
import { logLines } from "../../observe/log-lines";
import { NodeMonitor } from "../../observe/node-monitor";
import { bunClock } from "../../platform/clock";
import { createCryptography } from "../../platform/cryptography";
import { DataDirectory } from "../../platform/files";
import {
  collectGarbageNear,
  describeAddressSpaceLimit,
  detectMemoryLimit,
} from "../../platform/memory";
import { type NodeCertificates, openCertificates } from "../../platform/net/certificate-files";
import { disableDnsCache } from "../../platform/net/dns";
import { tcpNetwork } from "../../platform/net/tcp";
import { platformSyncLimits } from "../../platform/sync";
import { IDENTITY_FILE } from "../../store/directory/identity";
import type { RestoreSource } from "../../store/directory/restore";
import {
  type Config,
  type NamedConfig,
  readInvocation,
  VARIABLES,
  wantsJsonLog,
} from "../config/config";
import { describeIgnoredSettings } from "../config/env-files";
import type { RecoverCommand } from "../config/flags";
import { establishAccounts } from "../config/initial-accounts";
import { planMemory, warnOfLargeQuota } from "../config/memory-plan";
import { warnOfEarlierCluster } from "../founding/earlier-cluster";
import { createFounderJoinInfo } from "../founding/founding";
import { awaitMembership, fetchMembers } from "../founding/join";
import {
  announce,
  EXIT_STARTUP,
  exitReason,
  exitWith,
  standardError,
  startLogging,
} from "../process/exit";
import { onStopSignal } from "../process/stop-signals";
import { VERSION } from "../process/version";
import { checkS3Access, openRestore, openSchedule } from "../recovery/backups";
import { recover } from "../recovery/recover";
import {
  apiAddressOf,
  clientReachability,
  etcdUrlOf,
  type FrontEnds,
  serveClients,
} from "./front-ends";
import { type NamedStart, runNamedNode } from "./named-node";
import { isSlowToLoad, StartupProbes } from "./startup-probes";

/** The time from SIGTERM until the process exits, even if shutdown is incomplete. */
const STOP_TIMEOUT_MS = 4500;
/** How long a stopping node keeps its port open to direct clients to other nodes. */
const SHUTDOWN_NOTICE_MS = 500;
/** How long in-flight requests may take to finish during shutdown. */
const DRAIN_MS = 1500;

/** What a node needs from the program that runs it: `balsa serve`, or an application. */
export interface NodeHost {
  readonly clock: Clock;
  /** Writes a log line. Returns false if it was dropped. */
  writeLog(line: string): boolean;
  /** Called before the node starts. If the launch fails afterwards, the host must end the node. */
  onOpened(opened: ObservedNode): void;
  /** Called when the node cannot continue. It must serve no request afterwards. */
  onFatal(error: unknown): void;
  onRemoved(line: string): void;
  readonly wrapNetwork?: Supervision["wrapNetwork"] | undefined;
}

/** How `balsa dev` observes a node and partitions its network. `balsa serve` has none. */
export interface Supervision {
  wrapNetwork(network: StreamNetwork): StreamNetwork;
  onServing(node: NodeActor): void;
  onRemoved(): void;
}

export interface ObservedNode {
  readonly node: NodeActor;
  readonly monitor: NodeMonitor;
}

export interface RunningNode extends ObservedNode {
  readonly server: FrontEnds;
  readonly logger: Logger;
}

const writeLog = (line: string): boolean => standardError.write(line);

async function run(config: Config, supervision?: Supervision): Promise<void> {
  startLogging({ node: config.nodeId, level: config.logLevel, format: config.logFormat });
  collectGarbageNear(detectMemoryLimit());
  await launchInProcess(config, undefined, supervision);
}

function runNamed(config: NamedConfig): void {
  const { name } = config.naming;
  startLogging({
    node: name,
    level: config.logLevel,
    format: config.logFormat,
    logsRefusals: true,
  });
  checkS3Access(config.backups, process.env);
  collectGarbageNear(detectMemoryLimit());
  const launch = async (own: Config, start: NamedStart) => {
    const running = await launchInProcess(own, start);
    return () => {
      onStopSignal(() => process.exit(0));
      return stopNode(running, 0);
    };
  };
  runNamedNode(config, { clock: bunClock, launch, logger: createLogger(config, name, writeLog) });
}

/** Launches a node that owns the process: its signals, its file limit and its exit. */
async function launchInProcess(
  config: Config,
  named?: NamedStart,
  supervision?: Supervision,
): Promise<RunningNode> {
  const removal = Promise.withResolvers<string>();
  const host: NodeHost = {
    clock: bunClock,
    writeLog,
    onOpened: ({ monitor, node }) => {
      process.on("exit", () => recordExit(monitor));
      named?.onOpened(node);
    },
    onFatal: exitWith,
    onRemoved: (line) => {
      supervision?.onRemoved();
      removal.resolve(line);
    },
    wrapNetwork: supervision?.wrapNetwork,
  };
  const running = await launchNode(config, host, named);
  running.server.limitConnections();
  void removal.promise.then(stopOnSignals(running));
  supervision?.onServing(running.node);
  return running;
}

const createLogger = (
  { logFormat: format, logLevel: level }: Pick<Config, "logFormat" | "logLevel">,
  node: Config["nodeId"] | string,
  write: NodeHost["writeLog"],
): Logger => logLines({ node, level, format, wallMs: bunClock.wallMs, write });

/** Starts a node and its servers. Throws a `StartupError` or a `FatalError`. */
export async function launchNode(
  config: Config,
  host: NodeHost,
  named?: NamedStart,
): Promise<RunningNode> {
  const logger = createLogger(config, config.naming?.name ?? config.nodeId, host.writeLog);
  const certificates =
    named?.certificates ?? openCertificates(config, { logger, wallMs: bunClock.wallMs });
  const directory = new DataDirectory(config.dataDirectory, (error) => host.onFatal(error));
  const memoryLimitBytes = detectMemoryLimit();
  warnOfLargeQuota(logger, memoryLimitBytes, config.quotaBytes);
  const limit = describeAddressSpaceLimit();
  if (limit !== null) logger("warn", `this node can crash below its quota, because ${limit}`);
  const certificate = certificates.api;
  const probes = named?.probes ?? new StartupProbes({ at: config.api, certificate });
  const joinInfo = named
    ? named.joinInfo
    : await resolveJoinInfo(config, directory, { certificates, logger, probes });
  if (config.restoreFile !== null || isSlowToLoad(directory)) {
    await probes.report("loading its data");
  }
  const isFirstStart = !directory.exists(IDENTITY_FILE);
  try {
    await using restoreFrom = named?.backup ?? (await openRestore(config, directory, logger));
    const environment = createEnvironment(config, host, { certificates, directory, logger });
    const opened = openNode(
      { ...toSetup(config, memoryLimitBytes), joinInfo, restoreFrom },
      { ...environment, enrollment: named?.enrollment ?? null },
    );
    const { node, observer: monitor } = opened;
    host.onOpened({ node, monitor });
    if (restoreFrom !== null) logRestore(logger, restoreFrom, isFirstStart ? node : null);
    await opened.start();
    monitor.start();
    await establishAccounts(node.handle, config.initialAccounts, {
      cryptography: environment.cryptography,
      hasLeft: () => node.hasLeft,
      onWaiting: (reason) => probes.report(reason),
      pause: (delayMs) => Bun.sleep(delayMs),
    });
    await probes.close();
    return { node, monitor, logger, server: serveClients(config, opened, { certificate, logger }) };
  } catch (error) {
    await probes.close();
    throw error;
  }
}

/** `restored` is null if an earlier start has already restored the backup. */
function logRestore(logger: Logger, { path }: RestoreSource, restored: NodeActor | null): void {
  if (restored === null) {
    const advice = "to restore it again, start every node with an empty data directory";
    logger("warn", `${path} is not restored, because this node already has data; ${advice}`);
    return;
  }
  logger("info", "restored a backup", { backup: path, keys: restored.handle.status.keyCount });
}

function toSetup(config: Config, memoryLimitBytes: number): Omit<NodeSetup, "joinInfo"> {
  const { limits, storeLimits } = planMemory(memoryLimitBytes, config.quotaBytes);
  return {
    ...config,
    timing: config,
    compaction: config,
    history: config,
    limits: { ...limits, ...platformSyncLimits, upgradesManually: config.upgradesManually },
    storeLimits,
    backups: openSchedule(config, process.env),
    apiAddress: apiAddressOf(config),
    etcdUrl: etcdUrlOf(config),
    version: VERSION,
  };
}

interface NodeResources {
  readonly certificates: NodeCertificates;
  readonly directory: DataDirectory;
  readonly logger: Logger;
}

function createEnvironment(
  config: Config,
  { clock, onFatal, onRemoved, wrapNetwork }: NodeHost,
  { certificates, directory: files, logger }: NodeResources,
): Omit<NodeEnvironment<NodeMonitor>, "enrollment"> {
  const tcp = tcpNetwork(certificates.peer, config);
  const network = wrapNetwork?.(tcp) ?? tcp;
  return {
    clock,
    files,
    logger,
    onFatal,
    onRemoved,
    cryptography: createCryptography(),
    // Flushes before the event loop polls its sockets, where many client requests may be waiting.
    createLinks: (options) =>
      new PeerLinks({ ...options, network, clock: bunClock, scheduleFlush: queueMicrotask }),
    createObserver: (input) =>
      new NodeMonitor({
        ...input,
        clock,
        files,
        logger,
        program: { version: VERSION, settings: config.settings },
        reach: clientReachability(config),
        certificates: Object.values(certificates).filter((one) => one !== null),
      }),
    generateDiskId: () => diskId(randomBytes(16).toString("hex")),
    generateStartId: () => startId(randomInt(1, START_ID_LIMIT)),
  };
}

/** Drains requests for at most `drainMs`, then closes the ports and the data directory. */
export async function stopNode(running: RunningNode, drainMs: number = DRAIN_MS): Promise<void> {
  const { logger, node, monitor, server } = running;
  monitor.closeStreams();
  await server.stop(drainMs);
  await node.announceDeparture();
  monitor.end("stopped", "this node shut down cleanly");
  await node.stop();
  logger("info", "stopped");
}

interface JoinDependencies {
  readonly certificates: NodeCertificates;
  readonly logger: Logger;
  readonly probes: StartupProbes;
}

/**
 * Returns the join information from `--cluster` or, on the first start, `--join`. Otherwise null.
 */
async function resolveJoinInfo(
  config: Config,
  directory: DataDirectory,
  { certificates, logger, probes }: JoinDependencies,
): Promise<JoinInfo | null> {
  const { acceptsPlain, clusterToken, electionTimeoutMs, founders, nodeId } = config;
  const { join: addresses } = config;
  const isFirstStart = !directory.exists(IDENTITY_FILE);
  if (founders !== null) {
    if (isFirstStart) void warnOfEarlierCluster(config, process.env, logger);
    return createFounderJoinInfo({ founders, clusterToken, nodeId, isFirstStart });
  }
  if (addresses === null || !isFirstStart) return null;
  const pause = (delayMs: number) => Bun.sleep(delayMs);
  const { credentials = null } = certificates.peer ?? certificates.api ?? {};
  const requestOptions = { acceptsPlain, credentials, token: process.env.BALSA_TOKEN };
  const queryMembers = (address: Address) =>
    fetchMembers(address, { ...requestOptions, electionTimeoutMs });
  return awaitMembership({
    nodeId,
    addresses,
    logger,
    fetchMembers: queryMembers,
    pause,
    onWaiting: (reason) => probes.report(reason),
  });
}

/** Records why the process exited, so that the next start can report it. */
function recordExit(monitor: NodeMonitor): void {
  const reason = exitReason();
  if (reason === null) monitor.end("stopped", "this node shut down cleanly");
  else monitor.end("failed", reason);
}

/** Runs `recover`. Checks for the data directory first, because opening it would create it. */
async function runRecovery(command: RecoverCommand): Promise<number> {
  const { dataDirectory } = command;
  if (!existsSync(join(dataDirectory, IDENTITY_FILE))) {
    const what = `${dataDirectory} has no node data: set --data to a survivor's data directory`;
    throw new StartupError("data_unreadable", what);
  }
  const isDone = await recover(new DataDirectory(dataDirectory), command, {
    wallMs: bunClock.wallMs(),
    randomHex: randomBytes(8).toString("hex"),
    print: (line) => process.stdout.write(`${line}\n`),
  });
  return isDone ? 0 : EXIT_STARTUP;
}

/**
 * Shuts down once on a stop signal: transfers leadership, drains requests, flushes and exits with
 * 0. Returns the shutdown function to call when the node is removed from the cluster.
 */
function stopOnSignals(running: RunningNode): (removal: string) => void {
  const { logger, node } = running;
  let isStopping = false;
  const stop = async (reason: LogFacts, leaveCluster: () => Promise<void>) => {
    if (isStopping) return;
    isStopping = true;
    logger("info", "stopping", reason);
    setTimeout(() => process.exit(0), STOP_TIMEOUT_MS).unref();
    await leaveCluster();
    await stopNode(running);
    process.exit(0);
  };
  const transferLeadership = async () => {
    await node.handOver();
    await Bun.sleep(SHUTDOWN_NOTICE_MS);
  };
  onStopSignal((signal) => stop({ signal }, transferLeadership));
  return (removal) => {
    announce("error", removal);
    // A removed node cannot reach a leader, so fail waiting requests now and let clients fail over.
    stop({}, () => node.stop());
  };
}

/** Runs the node program with arguments that exclude the program name. Returns the exit code. */
export async function runNodeProgram(
  args: readonly string[],
  supervision?: Supervision,
): Promise<number> {
  disableDnsCache();
  // An uncaught error stops the node, with the same one-line message as other fatal errors.
  process.on("uncaughtException", exitWith);
  process.on("unhandledRejection", exitWith);
  // A closed log pipe must not stop the node.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  if (wantsJsonLog(args, process.env)) startLogging({ node: null, level: "warn", format: "json" });
  const inputs = { folder: process.cwd(), environment: process.env, known: VARIABLES, args };
  for (const line of describeIgnoredSettings(inputs)) {
    announce("warn", `warning: ${line}`);
  }
  try {
    const invocation = readInvocation(args, process.env);
    if (invocation.kind === "recover") return await runRecovery(invocation.command);
    if (invocation.kind === "run") await run(invocation.config, supervision);
    else if (invocation.kind === "runNamed") runNamed(invocation.config);
    else if (invocation.kind === "help") process.stdout.write(`${invocation.text}\n`);
    else process.stdout.write(`${VERSION}\n`);
    return 0;
  } catch (error) {
    return exitWith(error);
  }
}
