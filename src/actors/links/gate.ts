/** Gives this node's greeting, and checks those of others. */

import { configurationOf, isRemoved, trustedDisk } from "../../machines/raft/context";
import type { RaftContext } from "../../machines/raft/types";
import { isSameCluster } from "../../model/cluster-id";
import { LEVEL_MAX } from "../../model/levels";
import type { Hello, Refusal } from "../../model/messages";
import { type Address, type ClusterId, membersOf, type StartId } from "../../model/types";
import type { Identity } from "../../store/ports";

export const PROTOCOL_VERSION = 1;

/** What a process tells others of itself. */
export interface Introduction {
  readonly startId: StartId;
  readonly apiAddress: Address;
  /** null where the configuration knows. */
  readonly peerAddress: Address | null;
  /** Where etcd's clients find this node; absent where it serves none. */
  readonly etcdUrl?: string | null | undefined;
  /** The public key that verifies the session tokens that this process issues. */
  readonly sessionKey?: string | undefined;
}

interface GateState {
  context(): RaftContext;
  /** The level of commands that is in force. */
  level(): number;
  clusterId(): ClusterId;
}

export class Gate {
  readonly #identity: Identity;
  readonly #introduction: Introduction;
  readonly #context: () => RaftContext;
  readonly #level: () => number;
  readonly #clusterId: () => ClusterId;

  constructor(
    identity: Identity,
    introduction: Introduction,
    { clusterId, context, level }: GateState,
  ) {
    this.#identity = identity;
    this.#introduction = introduction;
    this.#context = context;
    this.#level = level;
    this.#clusterId = clusterId;
  }

  hello(): Hello {
    const { configured, diskId, incarnation, nodeId } = this.#identity;
    const { apiAddress, etcdUrl = null, peerAddress, startId } = this.#introduction;
    const { log } = this.#context();
    const members = membersOf(configurationOf(this.#context()));
    return {
      protocolVersion: PROTOCOL_VERSION,
      clusterId: this.#clusterId(),
      nodeId,
      diskId,
      incarnation,
      apiAddress,
      lastLogIndex: log.lastIndex,
      lastLogTerm: log.lastTerm,
      peerAddress,
      configuredAddress: members.find(({ id }) => id === nodeId)?.peerAddress ?? configured,
      startId,
      levelMax: LEVEL_MAX,
      etcdUrl,
      judgesOperators: true,
      sessionKey: this.#introduction.sessionKey ?? null,
    };
  }

  /**
   * null for an accepted node, otherwise the reason for the refusal, which that node tells in its
   * own log: so both are named by their ids. The node need not be a member in this log, because it
   * may have joined while this node was away.
   */
  judge(hello: Hello): Refusal | null {
    const { nodeId } = this.#identity;
    const clusterId = this.#clusterId();
    const who = `node ${hello.nodeId}`;
    if (hello.protocolVersion !== PROTOCOL_VERSION) {
      const theirs = hello.protocolVersion;
      const detail = `${who} uses protocol ${theirs}, node ${nodeId} uses ${PROTOCOL_VERSION}`;
      return { code: "protocol_version", detail };
    }
    if (!isSameCluster(hello.clusterId, clusterId)) {
      const detail =
        `${who} belongs to cluster ${hello.clusterId}, node ${nodeId} to ${clusterId}: they were ` +
        "not founded with the same --cluster, --cluster-token and backup";
      return { code: "foreign_cluster", detail };
    }
    if (hello.nodeId === nodeId) {
      const isThisProcess = hello.startId === this.#introduction.startId;
      const detail = isThisProcess
        ? `this address of another node leads back to node ${nodeId}`
        : `two nodes run with the id ${nodeId}`;
      return { code: "impostor", detail };
    }
    if (isRemoved(this.#context(), hello.nodeId)) {
      const detail = `${who} was removed from this cluster; an id is never used again`;
      return { code: "removed", detail };
    }
    const level = this.#level();
    if (hello.levelMax < level) {
      const detail = `${who} is too old for this cluster, which uses level ${level} of commands`;
      return { code: "protocol_version", detail };
    }
    return this.judgeDisk(hello);
  }

  /** A disk other than the one the cluster knows the member by has forgotten its promises. */
  judgeDisk({ diskId, nodeId }: Hello): Refusal | null {
    const trusted = trustedDisk(this.#context(), nodeId);
    if (trusted === null || trusted === diskId) return null;
    const detail =
      `node ${nodeId} has another disk than the one that the cluster knows: ` +
      "its votes and acknowledgements are lost";
    return { code: "wiped", detail };
  }
}
