/** Derives the identity of a new cluster from the flags that all founding members share. */
import { createHash } from "node:crypto";
import { assert } from "../base/assert";
import type { Admission } from "../machines/enrollment/survey";
import { MEMBERS_MAX } from "../machines/raft/change-members";
import {
  type ClusterId,
  clusterId,
  initialConfiguration,
  type Member,
  type NodeId,
} from "../model/types";
import type { Config } from "./config";
import { badFlag } from "./flags";
import type { JoinInfo } from "./join";

/**
 * Returns the first 128 bits of the SHA-256 of the token, the sorted founding members and the
 * checksum of the restored backup, if any. Named founders include their disk IDs, so no two
 * foundings have the same ID.
 */
export function deriveClusterId(
  token: string,
  founders: readonly Member[],
  backup: number | null = null,
): ClusterId {
  const members = founders
    .map(({ diskId, id, peerAddress }) => `${id}=${peerAddress}${diskId ? `/${diskId}` : ""}`)
    .sort();
  const text = JSON.stringify([token, members, ...(backup === null ? [] : [backup])]);
  return clusterId(createHash("sha256").update(text).digest("hex").slice(0, 32));
}

export interface Founder {
  readonly founders: readonly Member[];
  readonly clusterToken: string;
  readonly nodeId: NodeId;
  /** The member limit applies only on the first start, so that larger old clusters still run. */
  readonly isFirstStart: boolean;
}

/** Returns the join information of a named node. */
export function createAdmittedJoinInfo(
  { clusterToken, naming }: Config,
  { clusterId, diskId, founders }: Admission,
): JoinInfo {
  assert(naming !== null, "only a named node is admitted");
  return {
    clusterId: clusterId ?? deriveClusterId(clusterToken, founders.voters),
    founders,
    peerAddress: naming.address,
    diskId,
  };
}

/** Throws `bad_flag` if there are too many founding members. */
export function createFounderJoinInfo(founder: Founder): JoinInfo {
  const { clusterToken, founders, isFirstStart, nodeId } = founder;
  const own = founders.find(({ id }) => id === nodeId);
  assert(own !== undefined, "a founder is among the founders");
  if (isFirstStart && founders.length > MEMBERS_MAX) {
    const what = `--cluster names ${founders.length} founders, but a cluster has at most`;
    throw badFlag(`${what} ${MEMBERS_MAX} members`);
  }
  return {
    clusterId: deriveClusterId(clusterToken, founders),
    founders: initialConfiguration(founders),
    peerAddress: own.peerAddress,
  };
}
