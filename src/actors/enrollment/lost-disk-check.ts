/**
 * Detects that a single node has founded a new store only because it has lost its disk.
 *
 * Suppose that it has grown into a cluster, and then starts empty with its original flags. It draws
 * a new cluster ID, so the handshake takes the other members for an unrelated cluster. But they
 * keep dialling it, and an inquiry shows whether their cluster was founded by this node.
 *
 * An operator may also have founded the store on purpose, and forgotten a member of the old one. So
 * no peer can stop a node that has had a write. Such a node reports the member as a rival.
 */
import { relation } from "../../machines/cluster-relation";
import { type ListedPeer, type MemberState, peerOf } from "../../model/enrollment";
import type { Hello } from "../../model/messages";
import { membersOf, type NodeId } from "../../model/types";
import type { Identity } from "../../store/ports";
import type { Transport } from "../links/transport";

export interface LostDiskCheckOptions {
  readonly identity: Identity;
  readonly inquire: Transport["inquire"];
  /** Whether this node has applied its whole log, and no key has ever been written. */
  isUnused(): boolean;
  /** Receives the member that has recorded another disk for this node. */
  onLostDisk(peer: NodeId): void;
  onRival(peer: ListedPeer): void;
}

export class LostDiskCheck {
  private isInquiring = false;

  constructor(private readonly options: LostDiskCheckOptions) {}

  onHelloReceived({ clusterId, configuredAddress, naming, nodeId, peerAddress }: Hello): void {
    const { identity, inquire } = this.options;
    const [own, ...others] = identity.founders.voters;
    const address = peerAddress ?? configuredAddress;
    if (identity.foundingSeed === undefined || own === undefined || others.length > 0) return;
    if (relation(identity.clusterId, clusterId) !== "foreign" || address === null) return;
    if (this.isInquiring || inquire === undefined) return;
    this.isInquiring = true;
    const peer = peerOf({ id: nodeId, peerAddress: address, ...(naming && { name: naming.name }) });
    inquire(peer, { kind: "state", ...peerOf(own) }, (reply) => {
      this.isInquiring = false;
      if (reply.kind !== "member" || !this.hasRecordedAnotherDisk(reply)) return;
      if (this.options.isUnused()) this.options.onLostDisk(nodeId);
      else this.options.onRival(peer);
    });
  }

  private hasRecordedAnotherDisk(reply: MemberState): boolean {
    const { diskId, founders, nodeId } = this.options.identity;
    const describe = ({ voters }: Identity["founders"]) =>
      voters.map(({ id, peerAddress }) => `${id}=${peerAddress}`).join();
    const recorded = membersOf(reply.committed).find(({ id }) => id === nodeId)?.diskId ?? diskId;
    return describe(reply.founders) === describe(founders) && recorded !== diskId;
  }
}
