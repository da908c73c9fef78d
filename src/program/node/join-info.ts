/** Decides which cluster a node with `--id` founds or joins. */
import type { Logger } from "../../actors/runtime/logger";
import { deriveClusterId } from "../../assembly/cluster-id";
import type { JoinInfo } from "../../assembly/node-setup";
import { assert } from "../../base/assert";
import { peerOf } from "../../model/enrollment";
import type { Address, Member } from "../../model/types";
import { bunClock } from "../../platform/clock";
import type { DataDirectory } from "../../platform/files";
import type { NodeCertificates } from "../../platform/net/certificate-files";
import { IDENTITY_FILE } from "../../store/directory/identity";
import type { Config } from "../config/config";
import { readJoinToken } from "../config/exposure-config";
import { createLister } from "../founding/earlier-cluster";
import { awaitSafeFounding } from "../founding/empty-founder";
import { createFounderJoinInfo } from "../founding/founding";
import { awaitMembership, fetchMembers } from "../founding/join";
import { checkS3Access } from "../recovery/backups";
import { tcpProbe } from "../recovery/live-members";
import type { StartupProbes } from "./startup-probes";

interface JoinDependencies {
  readonly certificates: NodeCertificates;
  readonly logger: Logger;
  readonly probes: StartupProbes;
}

/**
 * Returns the join information from `--cluster` or, on the first start, `--join`. Otherwise null.
 */
export async function resolveJoinInfo(
  config: Config,
  directory: DataDirectory,
  { certificates, logger, probes }: JoinDependencies,
): Promise<JoinInfo | null> {
  const { clusterToken, founders, join: addresses, nodeId } = config;
  const { electionTimeoutMs } = config.timing;
  const isFirstStart = !directory.exists(IDENTITY_FILE);
  if (founders !== null) {
    const joinInfo = createFounderJoinInfo({ founders, clusterToken, nodeId, isFirstStart });
    if (isFirstStart) await awaitFounding(config, founders, directory, { logger, probes });
    return joinInfo;
  }
  if (addresses === null || !isFirstStart) return null;
  const pause = (delayMs: number) => Bun.sleep(delayMs);
  const { credentials = null } = certificates.peer ?? certificates.api ?? {};
  const token = readJoinToken(config);
  const requestOptions = { credentials, token };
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

function awaitFounding(
  config: Config,
  founders: readonly Member[],
  directory: DataDirectory,
  { logger, probes }: Omit<JoinDependencies, "certificates">,
): Promise<void> {
  const { backups, clusterToken, mustRestore, nodeId, peerCertificate, restoreFile } = config;
  const environment = process.env;
  checkS3Access(backups, environment);
  const self = founders.find(({ id }) => id === nodeId);
  assert(self !== undefined, "a founder is among the founders");
  const others = founders.filter((founder) => founder !== self);
  const query = (other: Member) => tcpProbe(peerCertificate)(peerOf(self), peerOf(other));
  const evidence = { abandonedClusters: [], backups, mustRestore, restoreFile };
  return awaitSafeFounding({
    nodeId: self.id,
    clusterId: deriveClusterId(clusterToken, founders),
    mustRestore,
    restoreFile,
    logger,
    hasData: () => directory.exists(IDENTITY_FILE),
    listBackups: createLister(evidence, { clock: bunClock, environment, logger }),
    queryOtherFounders: () => Promise.all(others.map(query)),
    onWaiting: (reason) => probes.report(reason),
    pause: (delayMs) => Bun.sleep(delayMs),
  });
}
