/** The inputs of `openNode`: what a node is set to do, and what it runs on. */
import type { Enrollment } from "../actors/enrollment/enrollment.actor";
import type { LinkLimits } from "../actors/links/link-environment";
import type { PeerLinksOptions } from "../actors/links/peer-links";
import type { Transport } from "../actors/links/transport";
import type { NodeOptions } from "../actors/node-options";
import type { Clock } from "../actors/runtime/clock";
import type { Logger } from "../actors/runtime/logger";
import type { MachineWatch } from "../actors/runtime/machine-watch";
import type { Diagnostics } from "../actors/status/diagnostics";
import type { Cryptography } from "../base/cryptography";
import type { RequestLimits } from "../model/request-limits";
import type { Address, ClusterId, Configuration, DiskId, NodeId, StartId } from "../model/types";
import type { OpenedStore, StoreOptions } from "../store/directory/open-store";
import type { StoreLimits } from "../store/limits";
import type { FileSystem, Identity, LogStore, Recovered } from "../store/ports";
import type { PeerPortSettings } from "./peer-port";

/** The information that a node with an empty data directory needs to join. */
export interface JoinInfo {
  readonly clusterId: ClusterId;
  /** The initial configuration of the log. */
  readonly founders: Configuration;
  /** The address at which the other members connect to this node. */
  readonly peerAddress: Address;
  /** Set if the cluster has already bound this node to a disk ID. */
  readonly diskId?: DiskId;
  /** Set if this node is a founder, and `clusterId` has a random input. */
  readonly foundingSeed?: number;
}

type PassedToNode = "apiAddress" | "backups" | "compaction" | "etcdUrl" | "history" | "limits";

export interface NodeSetup
  extends PeerPortSettings,
    Pick<NodeOptions, PassedToNode | "machine" | "timing" | "version">,
    Pick<NodeOptions, "leaderPriority" | "prioritizedNodes">,
    Pick<StoreOptions, "makeProjection" | "restoreFrom"> {
  readonly nodeId: NodeId;
  readonly clusterToken: string;
  /** Required if the data directory is empty. */
  readonly joinInfo: JoinInfo | null;
  /** Overrides the advertised peer address of a node without a name. Only the simulator sets it. */
  readonly advertisedAddress?: Address | null;
  readonly storeLimits: Partial<StoreLimits>;
  readonly requestLimits?: RequestLimits | undefined;
  /** Overrides the limits that follow from the election timeout. */
  readonly linkLimits?: Partial<LinkLimits> | undefined;
}

/** The options of the peer links that do not depend on the kind of network. */
export type LinkOptions = Pick<
  PeerLinksOptions,
  "limits" | "listedPeers" | "listen" | "onInquiry" | "seed" | "watch"
>;

/** The parts of an opened store that a node uses. */
export type NodeStore = Pick<OpenedStore, "identity" | "recovered"> &
  Pick<NodeOptions, "projection" | "snapshots"> & { readonly store: LogStore };

/** Watches a node's statecharts and messages. */
export interface NodeObserver {
  readonly watch?: MachineWatch | undefined;
  wrapTransport(transport: Transport): Transport;
}

export interface ObserverInput {
  readonly identity: Identity;
  readonly recovered: Recovered;
  /** Must not be called before `openNode` has returned. */
  diagnostics(): Diagnostics;
}

export interface NodeEnvironment<Observer extends NodeObserver> {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly cryptography: Cryptography;
  /** The enrollment that starts this node, or null if the node has no name. */
  readonly enrollment: Enrollment | null;
  createLinks(options: LinkOptions): Transport;
  createObserver(input: ObserverInput): Observer;
  generateDiskId(): DiskId;
  generateStartId(identity: Identity): StartId;
  /** Lets the simulator watch or change the store, and the buffered log above it. */
  wrapStore?(opened: OpenedStore): NodeStore;
  wrapLog?(log: LogStore): LogStore;
  /** Called when the node cannot continue. It must serve no request afterwards. */
  onFatal(error: unknown): void;
  /** Called when the node was removed from the cluster and will not apply again. */
  onRemoved(line: string): void;
}
