/** Decides which cluster a node with `--id` founds or joins. */
import type { Logger } from "../../actors/runtime/logger";
import type { JoinInfo } from "../../assembly/node-setup";
import { peerOf } from "../../model/enrollment";
import type { Address } from "../../model/types";
import type { DataDirectory } from "../../platform/files";
import type { NodeCertificates } from "../../platform/net/certificate-files";
import { IDENTITY_FILE } from "../../store/directory/identity";
import type { Config } from "../config/config";
import { readJoinToken } from "../config/initial-accounts";
import { findEarlierCluster, RECHECK_MS } from "../founding/earlier-cluster";
import { createFounderJoinInfo } from "../founding/founding";
import { awaitMembership, fetchMembers } from "../founding/join";
import { tcpProbe } from "../recovery/live-members";
import type { StartupProbes } from "./startup-probes";

interface JoinDependencies {
  readonly certificates: NodeCertificates;
  readonly logger: Logger;
  readonly probes: StartupProbes;
}

/** While `--backup-to` has backups, an empty founder waits for its volume or a running founder. */
async function awaitEarlierCluster(
  config: Config,
  directory: DataDirectory,
  { logger, probes }: Omit<JoinDependencies, "certificates">,
): Promise<void> {
  const self = config.founders?.find(({ id }) => id === config.nodeId);
  const others = config.founders?.filter((founder) => founder !== self) ?? [];
  for (let round = 0; self !== undefined && !directory.exists(IDENTITY_FILE); round++) {
    const reason = await findEarlierCluster(config, process.env);
    if (reason === null) return;
    const probe = tcpProbe(config.peerCertificate);
    const replies = await Promise.all(others.map((other) => probe(peerOf(self), peerOf(other))));
    if (replies.some((reply) => reply?.kind === "member")) return;
    if (round === 0) logger("warn", reason);
    if (config.restoreFile !== null) return;
    await probes.report(reason);
    await Bun.sleep(RECHECK_MS);
  }
}

/**
 * Returns the join information from `--cluster` or, on the first start, `--join`. Otherwise null.
 */
export async function resolveJoinInfo(
  config: Config,
  directory: DataDirectory,
  { certificates, logger, probes }: JoinDependencies,
): Promise<JoinInfo | null> {
  const { acceptsPlain, clusterToken, founders, join: addresses, nodeId } = config;
  const { electionTimeoutMs } = config.timing;
  await awaitEarlierCluster(config, directory, { logger, probes });
  const isFirstStart = !directory.exists(IDENTITY_FILE);
  if (founders !== null) {
    return createFounderJoinInfo({ founders, clusterToken, nodeId, isFirstStart });
  }
  if (addresses === null || !isFirstStart) return null;
  const pause = (delayMs: number) => Bun.sleep(delayMs);
  const { credentials = null } = certificates.peer ?? certificates.api ?? {};
  const token = readJoinToken(config.initialAccounts);
  const requestOptions = { acceptsPlain, credentials, token };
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
