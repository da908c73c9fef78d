/**
 * The composition root. Creates the config, store, peer links, node and API, and shuts them down.
 */

import { randomBytes, randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { linkLimitsFor } from "../actors/links/link-environment";
import { PeerLinks, type PeerLinksOptions } from "../actors/links/peer-links";
import type { StreamNetwork } from "../actors/links/stream";
import { NodeActor } from "../actors/node.actor";
import type { Clock } from "../actors/runtime/clock";
import type { LogFacts, Logger } from "../actors/runtime/logger";
import type { CertificateStatus } from "../base/certificates";
import { StartupError } from "../model/errors";
import { type Address, diskId, START_ID_LIMIT, startId } from "../model/types";
import { type NodeCertificates, openCertificates } from "../net/certificate-files";
import { disableDnsCache } from "../net/dns";
import { tcpNetwork } from "../net/tcp";
import { logLines } from "../observe/log-lines";
import { NodeMonitor } from "../observe/node-monitor";
import { logStartup } from "../observe/startup-log";
import { bunClock } from "../platform/clock";
import { createCryptography } from "../platform/cryptography";
import { DataDirectory } from "../platform/files";
import { collectGarbageNear, detectMemoryLimit } from "../platform/memory";
import type { Service } from "../service/service";
import { IDENTITY_FILE, recordAddressChange } from "../store/directory/identity";
import { type OpenedStore, openStore } from "../store/directory/open-store";
import { RevisionTimesFile } from "../store/directory/revision-times-file";
import { BufferingLog } from "../store/log/buffering-log";
import type { Identity } from "../store/ports";
import type { SnapshotSource } from "../store/snapshots/snapshot-loader";
import { checkS3Access, openRestore, openSchedule } from "./backups";
import { type Config, type NamedConfig, readInvocation, VARIABLES, wantsJsonLog } from "./config";
import { describeIgnoredSettings } from "./env-files";
import {
  announce,
  describeFatalError,
  EXIT_STARTUP,
  exitReason,
  exitWith,
  standardError,
  startLogging,
} from "./exit";
import type { RecoverCommand } from "./flags";
import { createAdmittedJoinInfo, createFounderJoinInfo, deriveClusterId } from "./founding";
import {
  apiAddressOf,
  clientReachability,
  etcdUrlOf,
  type FrontEnds,
  serveClients,
} from "./front-ends";
import { establishAccounts } from "./initial-accounts";
import { awaitMembership, fetchMembers, type JoinInfo } from "./join";
import { type MemoryPlan, planMemory, warnOfLargeQuota } from "./memory-plan";
import { enrollThrough, type NamedStart, runNamedNode } from "./named-node";
import { announcedAddress, firstPeerPort, givenAddresses, listenAddress } from "./peer-port";
import { recover } from "./recover";
import { isSlowToLoad, StartupProbes } from "./startup-probes";
import { onStopSignal } from "./stop-signals";
import { VERSION } from "./version";

/** The time from SIGTERM until the process exits, even if shutdown is incomplete. */
const STOP_TIMEOUT_MS = 4500;
/** How long a stopping node keeps its port open to direct clients to other nodes. */
const SHUTDOWN_NOTICE_MS = 500;
/** How long in-flight requests may take to finish during shutdown. */
const DRAIN_MS = 1500;

/** What a node needs from the program that runs it: `balsa serve`, or an application. */
export interface NodeHost {
  readonly clock: Clock;
  /** Whether the node may manage the garbage collector, the file limit and the process's exit. */
  readonly ownsProcess: boolean;
  /** Writes a log line. Returns false if it was dropped. */
  writeLog(line: string): boolean;
  /** Called when the node cannot continue. It must serve no request afterwards. */
  onFatal(error: unknown): void;
  onRemoved(line: string): void;
}

export interface RunningNode extends ObservedNode {
  readonly server: FrontEnds;
  readonly logger: Logger;
}

const PROCESS_HOST: Omit<NodeHost, "onRemoved"> = {
  clock: bunClock,
  ownsProcess: true,
  writeLog: (line) => standardError.write(line),
  onFatal: exitWith,
};

async function run(config: Config): Promise<void> {
  startLogging({ node: config.nodeId, level: config.logLevel, format: config.logFormat });
  const removal = Promise.withResolvers<string>();
  const running = await launchNode(config, { ...PROCESS_HOST, onRemoved: removal.resolve });
  const stop = stopOnSignals(running);
  stop(await removal.promise);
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
  const launch = async (own: Config, start: NamedStart) => {
    const removal = Promise.withResolvers<string>();
    // A removal in the recovered log is reported before the node has finished starting.
    const onRemoved = (line: string) =>
      bunClock.defer(() => start.onRemoved() || removal.resolve(line));
    const running = await launchNode(own, { ...PROCESS_HOST, onRemoved }, start);
    void removal.promise.then(stopOnSignals(running));
    return () => {
      onStopSignal(() => process.exit(0));
      return stopNode(running, 0);
    };
  };
  const logger = createLogger(config, name, PROCESS_HOST.writeLog);
  runNamedNode(config, { clock: bunClock, launch, logger });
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
  const directory = new DataDirectory(config.dataDirectory);
  const cryptography = createCryptography();
  const memory = prepareMemory(config, host, logger);
  const certificate = certificates.api;
  const probes = named?.probes ?? new StartupProbes({ at: config.api, certificate });
  const joinInfo = named
    ? named.admission && createAdmittedJoinInfo(config, named.admission)
    : await resolveJoinInfo(config, directory, { certificates, logger, probes });
  if (config.restoreFile !== null || isSlowToLoad(directory)) {
    await probes.report("loading its data");
  }
  let created: ObservedNode | null = null;
  let service: Service | null = null;
  try {
    await using restoreFrom = await openRestore(config, directory, logger);
    created = createNode(config, {
      restoreFrom,
      memory,
      directory,
      logger,
      network: tcpNetwork(certificates.peer, config),
      certificates: Object.values(certificates).filter((one) => one !== null),
      joinInfo,
      sessionKey: cryptography.publicKey,
      service: () => service,
      host,
    });
    const { node, monitor } = created;
    await node.start();
    monitor.start();
    named?.onStarted(node, monitor.watch);
    await establishAccounts(node.handle, config.initialAccounts, {
      cryptography,
      hasLeft: () => node.hasLeft,
      onWaiting: (reason) => probes.report(reason),
      pause: (delayMs) => Bun.sleep(delayMs),
    });
    await probes.close();
    const dependencies = { certificate, cryptography, host, logger, monitor };
    const server = serveClients(config, node.handle, dependencies);
    service = server.service;
    return { node, monitor, server, logger };
  } catch (error) {
    // An exit releases everything. An application keeps running, and may try again.
    if (host.ownsProcess) throw error;
    created?.monitor.end("failed", describeFatalError(error));
    await Promise.all([probes.close(), created?.node.stop()]);
    directory.unlock();
    throw error;
  }
}

/** Divides the available memory, and tunes the garbage collector if the node may. */
function prepareMemory({ quotaBytes }: Config, host: NodeHost, logger: Logger): MemoryPlan {
  const limitBytes = detectMemoryLimit();
  warnOfLargeQuota(logger, limitBytes, quotaBytes);
  if (host.ownsProcess) collectGarbageNear(limitBytes);
  return planMemory(limitBytes, quotaBytes);
}

/** Drains requests for at most `drainMs`, then closes the ports and the data directory. */
export async function stopNode(running: RunningNode, drainMs: number = DRAIN_MS): Promise<void> {
  const { logger, node, monitor, server } = running;
  monitor.end("stopped", "this node shut down cleanly");
  await server.stop(drainMs);
  await node.announceDeparture();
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

interface NodeDependencies {
  readonly restoreFrom: SnapshotSource | null;
  readonly memory: MemoryPlan;
  readonly directory: DataDirectory;
  readonly logger: Logger;
  readonly network: StreamNetwork;
  readonly certificates: readonly CertificateStatus[];
  readonly joinInfo: JoinInfo | null;
  readonly sessionKey: string;
  /** Authorizes enrollments. Null until the client ports are open. */
  service(): Service | null;
  readonly host: NodeHost;
}

interface ObservedNode {
  readonly node: NodeActor;
  readonly monitor: NodeMonitor;
}

/** The store reports to `node` only after the node has started. */
function openNodeStore(
  config: Config,
  { directory, host, joinInfo, restoreFrom }: NodeDependencies,
  node: () => NodeActor,
): OpenedStore {
  const { clusterToken, nodeId } = config;
  return openStore(directory, {
    nodeId,
    clusterId: joinInfo?.clusterId ?? null,
    founders: joinInfo?.founders ?? null,
    ...(joinInfo && { peerPort: firstPeerPort(config, joinInfo.peerAddress) }),
    resolveClusterId: ({ voters }, backup) => deriveClusterId(clusterToken, voters, backup),
    restoreFrom,
    generateDiskId: () => joinInfo?.diskId ?? diskId(randomBytes(16).toString("hex")),
    onDurable: (lastIndex, generation) => node().onLogDurable(lastIndex, generation),
    onSyncing: () => node().onLogSyncing(),
    onReserveUsed: () => node().onReserveUsed(),
    onFatal: host.onFatal,
  });
}

/** Opens the store and creates the node. Throws a `StartupError` or a `FatalError`. */
function createNode(config: Config, dependencies: NodeDependencies): ObservedNode {
  const { certificates, directory, logger, memory, network, host } = dependencies;
  const { clusterToken, naming, nodeId, upgradesManually } = config;
  const backups = config.backups && openSchedule(config.backups, process.env);
  const opened = openNodeStore(config, dependencies, () => node);
  const { identity, projection, recovered, snapshots, store } = opened;
  logStartup(logger, identity, recovered);
  const configuredAddresses = givenAddresses(config, identity, recovered);
  const listen = listenAddress(config, identity, configuredAddresses);
  if (identity.listen !== null && identity.listen !== listen)
    recordAddressChange(directory, identity, listen);
  const monitor = new NodeMonitor({
    reach: clientReachability(config),
    identity,
    recovered,
    files: directory,
    clock: host.clock,
    logger,
    certificates,
    diagnostics: () => node.diagnostics(),
  });
  if (host.ownsProcess) process.on("exit", () => recordExit(monitor));
  const { watch } = monitor;
  const links = createLinks(listen, identity, {
    limits: linkLimitsFor(config.electionTimeoutMs),
    network,
    watch,
    listedPeers: config.naming?.peers,
    onInquiry: (inquiry, reply) =>
      node.parts.roster.answer(inquiry, enrollThrough(dependencies.service()), reply),
  });
  const announced = config.naming?.address ?? announcedAddress(listen, identity);
  const node: NodeActor = new NodeActor({
    identity,
    startId: startId(randomInt(1, START_ID_LIMIT)),
    recovered,
    log: new BufferingLog(store, memory.storeLimits),
    projection,
    snapshots,
    compaction: config,
    history: config,
    transport: monitor.wrapTransport(links),
    watch,
    clock: host.clock,
    logger,
    timing: config,
    limits: { ...memory.limits, upgradesManually },
    backups,
    revisionTimesFile: new RevisionTimesFile(directory),
    apiAddress: apiAddressOf(config),
    etcdUrl: etcdUrlOf(config),
    sessionKey: dependencies.sessionKey,
    version: VERSION,
    ...{ clusterToken, naming },
    peerAddress: announced ?? configuredAddresses.get(nodeId) ?? null,
    givenAddresses: configuredAddresses,
    onFailure: host.onFatal,
    onRemoved: host.onRemoved,
  });
  return { node, monitor };
}

/** Records why the process exited, so that the next start can report it. */
function recordExit(monitor: NodeMonitor): void {
  const reason = exitReason();
  if (reason === null) monitor.end("stopped", "this node shut down cleanly");
  else monitor.end("failed", reason);
}

/** Creates the peer links. The node supplies the peer addresses later. */
const createLinks = (
  listen: Address,
  { diskId, incarnation }: Identity,
  options: Pick<PeerLinksOptions, "limits" | "listedPeers" | "network" | "onInquiry" | "watch">,
): PeerLinks =>
  new PeerLinks({
    ...options,
    listen,
    clock: bunClock,
    seed: `${diskId}/${incarnation}`,
    // Flushes before the event loop polls its sockets, where many client requests may be waiting.
    scheduleFlush: queueMicrotask,
  });

/** Runs `recover`. Checks for the data directory first, because opening it would create it. */
async function runRecovery(command: RecoverCommand): Promise<number> {
  const { dataDirectory } = command;
  if (!existsSync(join(dataDirectory, IDENTITY_FILE))) {
    const what = `${dataDirectory} has no node data: set --data to a survivor's data directory`;
    throw new StartupError("data_unreadable", what);
  }
  const isDone = await recover(new DataDirectory(dataDirectory), command, {
    wallMs: bunClock.wallMs(),
    print: (line) => process.stdout.write(`${line}\n`),
    onFatal: exitWith,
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
export async function runNodeProgram(args: readonly string[]): Promise<number> {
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
    if (invocation.kind === "run") await run(invocation.config);
    else if (invocation.kind === "runNamed") runNamed(invocation.config);
    else if (invocation.kind === "help") process.stdout.write(`${invocation.text}\n`);
    else process.stdout.write(`${VERSION}\n`);
    return 0;
  } catch (error) {
    return exitWith(error);
  }
}
