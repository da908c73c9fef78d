/** Creates the join information of a node that founds a cluster with `--cluster`. */
import { deriveClusterId } from "../../assembly/cluster-id";
import type { JoinInfo } from "../../assembly/node-setup";
import { assert } from "../../base/assert";
import { MEMBERS_MAX } from "../../machines/raft/change-members";
import { initialConfiguration, type Member, type NodeId } from "../../model/types";
import { badFlag } from "../config/flags";

export interface Founder {
  readonly founders: readonly Member[];
  readonly clusterToken: string;
  readonly nodeId: NodeId;
  /** The member limit applies only on the first start, so that larger old clusters still run. */
  readonly isFirstStart: boolean;
  /** See `founding-seed.ts`. */
  readonly seed?: number | null;
}

/** Throws `bad_flag` if there are too many founding members. */
export function createFounderJoinInfo(founder: Founder): JoinInfo {
  const { clusterToken, founders, isFirstStart, nodeId, seed = null } = founder;
  const own = founders.find(({ id }) => id === nodeId);
  assert(own !== undefined, "a founder is among the founders");
  if (isFirstStart && founders.length > MEMBERS_MAX) {
    const what = `--cluster names ${founders.length} founders, but a cluster has at most`;
    throw badFlag(`${what} ${MEMBERS_MAX} members`);
  }
  return {
    clusterId: deriveClusterId(clusterToken, founders, seed),
    ...(seed !== null && { foundingSeed: seed }),
    founders: initialConfiguration(founders),
    peerAddress: own.peerAddress,
  };
}
