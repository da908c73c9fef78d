/** Runs a node with `--name` and `--peers`, which its enrollment starts and may restart. */
import { randomBytes } from "node:crypto";
import type { NodeActor } from "../../actors/node.actor";
import type { Clock } from "../../actors/runtime/clock";
import type { Logger } from "../../actors/runtime/logger";
import { type EnrolledStart, openEnrollment } from "../../assembly/open-enrollment";
import { authorizationHeader } from "../../client/http/authorization";
import { DataDirectory } from "../../platform/files";
import { type NodeCertificates, openCertificates } from "../../platform/net/certificate-files";
import { tcpNetwork } from "../../platform/net/tcp";
import type { Config, NamedConfig } from "../config/config";
import { foundingRules } from "../founding/earlier-cluster";
import { exitWith } from "../process/exit";
import { StartupProbes } from "./startup-probes";

/** What one start of a named node takes over from its enrollment. */
export interface NamedStart extends EnrolledStart {
  readonly certificates: NodeCertificates;
  readonly probes: StartupProbes;
  /** Called before the node takes part in Raft. */
  onOpened(node: NodeActor): void;
}

export interface NamedNodeOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Starts the node. Resolves with a function that closes its client ports. */
  launch(config: Config, start: NamedStart): Promise<() => Promise<void>>;
}

/** Throws a `StartupError`. Later errors end the process. */
export function runNamedNode(config: NamedConfig, { clock, launch, logger }: NamedNodeOptions) {
  const { mustRestore, restoreFile } = config;
  const certificates = openCertificates({ ...config, nodeId: null }, { logger, ...clock });
  const newProbes = () => new StartupProbes({ at: config.api, certificate: certificates.api });
  let probes = newProbes();
  let node: NodeActor | null = null;
  let launched: Promise<(() => Promise<void>) | null> | null = null;
  const stopNode = async () => {
    await node?.stop();
    await (await launched)?.();
    node?.discardState();
    node = null;
    // The probes are still open if the node was never launched.
    await probes.close();
    probes = newProbes();
    await probes.report("applying for membership again");
  };
  const onOpened = (opened: NodeActor) => {
    node = opened;
  };
  const rules = foundingRules(config, { clock, environment: process.env, logger });
  const restores = restoreFile !== null;
  const setup = { ...config, timing: config, restores, rules, token: readToken() };
  openEnrollment(setup, {
    clock,
    logger,
    files: new DataDirectory(config.dataDirectory),
    network: tcpNetwork(certificates.peer, config),
    scheduleFlush: queueMicrotask,
    diskSeed: randomBytes(12).toString("hex"),
    startNode: (start) => {
      // Only founders restore, so `--restore` can stay among the flags for the cluster's life.
      // For `balsa restore`, the store rejects data that does not come from that backup.
      const usesBackup = start.isFounding || (mustRestore && start.joinInfo === null);
      if (restores && !usesBackup) {
        logger("warn", "--restore is ignored, because this node belongs to an existing cluster");
      }
      const own = { nodeId: start.nodeId, restoreFile: usesBackup ? restoreFile : null };
      const named = { ...start, certificates, probes, onOpened };
      launched = launch({ ...config, ...own }, named).catch((error: unknown) =>
        start.enrollment.onNodeFailed(error) ? null : exitWith(error),
      );
    },
    stopNode: (done) => void stopNode().then(done).catch(exitWith),
    onWaiting: (reason) => void probes.report(reason),
  }).start();
}

/** Returns `BALSA_TOKEN` as the API would read it from a request. */
function readToken(): string | null {
  const token = process.env.BALSA_TOKEN;
  return token ? (authorizationHeader(token).split(" ")[1] ?? null) : null;
}
