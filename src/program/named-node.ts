/** Runs a node with `--name` and `--peers`, which its enrollment starts and may restart. */
import { randomBytes } from "node:crypto";
import { Enrollment } from "../actors/enrollment/enrollment.actor";
import { ENROLL_TIMEOUT_MS, type SubmitEnrollment } from "../actors/enrollment/roster";
import { linkLimitsFor } from "../actors/links/link-environment";
import type { NodeActor } from "../actors/node.actor";
import type { Clock } from "../actors/runtime/clock";
import type { Logger } from "../actors/runtime/logger";
import type { MachineWatch } from "../actors/runtime/machine-watch";
import { authorizationHeader } from "../client/http/authorization";
import type { Admission } from "../machines/enrollment/survey";
import { noLeader } from "../model/errors";
import { type NodeCertificates, openCertificates } from "../net/certificate-files";
import { tcpNetwork } from "../net/tcp";
import { DataDirectory } from "../platform/files";
import type { Service } from "../service/service";
import type { Config, NamedConfig } from "./config";
import { exitWith } from "./exit";
import { firstPeerPort } from "./peer-port";
import { StartupProbes } from "./startup-probes";

/** What one start of a named node takes over from its enrollment. */
export interface NamedStart {
  /** Null if the data directory has an identity already. */
  readonly admission: Admission | null;
  readonly certificates: NodeCertificates;
  readonly probes: StartupProbes;
  /** Called once the node takes part in Raft, which is before its client ports open. */
  onStarted(node: NodeActor, watch: MachineWatch): void;
  /** Returns whether the node will apply for membership again, instead of exiting. */
  onRemoved(): boolean;
}

export interface NamedNodeOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Starts the node. Resolves with a function that closes its client ports. */
  launch(config: Config, start: NamedStart): Promise<() => Promise<void>>;
}

/** Throws a `StartupError`. Later errors end the process. */
export function runNamedNode(config: NamedConfig, { clock, launch, logger }: NamedNodeOptions) {
  const { naming, restoreFile } = config;
  const certificates = openCertificates({ ...config, nodeId: null }, { logger, ...clock });
  const newProbes = () => new StartupProbes({ at: config.api, certificate: certificates.api });
  let probes = newProbes();
  let node: NodeActor | null = null;
  let launched: ReturnType<typeof launch> | null = null;
  const stopNode = async () => {
    await node?.stop();
    await (await launched)?.();
    node?.discardState();
    probes = newProbes();
    await probes.report("applying for membership again");
  };
  const enrollment: Enrollment = new Enrollment({
    naming,
    listen: firstPeerPort(config, naming.address).listen ?? naming.address,
    clusterToken: config.clusterToken,
    sharedSettings: [restoreFile !== null],
    token: readToken(),
    diskSeed: randomBytes(12).toString("hex"),
    files: new DataDirectory(config.dataDirectory),
    links: {
      network: tcpNetwork(certificates.peer, config),
      limits: linkLimitsFor(config.electionTimeoutMs),
      ...{ clock, seed: naming.name, scheduleFlush: queueMicrotask, watch: null },
    },
    logger,
    startNode: (nodeId, admission) => {
      // Only founders restore, so `--restore` can stay among the flags for the cluster's life.
      const own = { nodeId, restoreFile: admission?.clusterId === null ? restoreFile : null };
      const onStarted: NamedStart["onStarted"] = (started, watch) => {
        node = started;
        enrollment.onNodeStarted(started.parts.roster, watch);
      };
      const onRemoved = () => enrollment.onNodeRemoved();
      const start = { admission, certificates, probes, onStarted, onRemoved };
      launched = launch({ ...config, ...own }, start).catch(exitWith);
    },
    stopNode: (done) => void stopNode().then(done).catch(exitWith),
    onWaiting: (reason) => void probes.report(reason),
  });
  enrollment.start();
}

/** Returns `BALSA_TOKEN` as the API would read it from a request. */
function readToken(): string | null {
  const token = process.env.BALSA_TOKEN;
  return token ? (authorizationHeader(token).split(" ")[1] ?? null) : null;
}

/** An enrollment is authorized and audited like any other membership change. */
export const enrollThrough =
  (service: Service | null): SubmitEnrollment =>
  ({ change, token }, done) => {
    if (service === null) return done(noLeader("it is still starting"));
    service
      .call({ token }, { kind: "changeMembers", change }, { timeoutMs: ENROLL_TIMEOUT_MS })
      .then(() => done(null), done);
  };
