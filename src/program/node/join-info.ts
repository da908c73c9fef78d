/** Decides which cluster a node with `--id` founds or joins. */
import type { Logger } from "../../actors/runtime/logger";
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
import { drawSeed } from "../founding/founding-seed";
import { awaitMembership, fetchMembers } from "../founding/join";
import { checkS3Access } from "../recovery/backups";
import { tcpProbe } from "../recovery/live-members";
import type { StartupProbes } from "./startup-probes";

interface JoinDependencies {
  readonly certificates: NodeCertificates;
  readonly logger: Logger;
  readonly probes: StartupProbes;
  /** Returns the seed that this founder shares with the others. */
  readonly sharedSeed: (() => number | null) | undefined;
}

/**
 * Returns the join information from `--cluster` or, on the first start, `--join`. Otherwise null.
 */
export async function resolveJoinInfo(
  config: Config,
  directory: DataDirectory,
  { certificates, logger, probes, sharedSeed }: JoinDependencies,
): Promise<JoinInfo | null> {
  const { clusterToken, founders, join: addresses, nodeId } = config;
  const { electionTimeoutMs } = config.timing;
  const isFirstStart = !directory.exists(IDENTITY_FILE);
  if (founders !== null) {
    const chooseSeed = founders.length === 1 ? drawSeed : sharedSeed;
    const seed = (isFirstStart ? chooseSeed?.() : null) ?? null;
    const joinInfo = createFounderJoinInfo({ founders, clusterToken, nodeId, isFirstStart, seed });
    if (isFirstStart) await awaitFounding(config, joinInfo, directory, { logger, probes });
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
  { clusterId, founders: { voters: founders } }: JoinInfo,
  directory: DataDirectory,
  { logger, probes }: Pick<JoinDependencies, "logger" | "probes">,
): Promise<void> {
  const { backups, mustRestore, nodeId, peerCertificate, restoreFile } = config;
  const environment = process.env;
  checkS3Access(backups, environment);
  const self = founders.find(({ id }) => id === nodeId);
  assert(self !== undefined, "a founder is among the founders");
  const others = founders.filter((founder) => founder !== self);
  const query = (other: Member) => tcpProbe(peerCertificate)(peerOf(self), peerOf(other));
  const evidence = { abandonedClusters: [], backups, mustRestore, restoreFile };
  return awaitSafeFounding({
    nodeId: self.id,
    clusterId,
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
