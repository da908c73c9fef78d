/**
 * The members' addresses in `--peers` or `--cluster`, which override those in the log. They affect
 * only where to connect: quorums depend on the ids and disk bindings, which each handshake checks.
 *
 * If a given address fails, either the flag is outdated, or this node is a copy and the address in
 * its log leads to the original cluster. Its own data cannot show which, and a handshake would
 * already redirect the original's links. So it sends a read-only inquiry to the logged address, and
 * uses that only if the member there lists this node, or a peer that it reaches, at its current
 * address. An original lists no address of a copy, so the copies connect only to each other,
 * provided that their flags give every member an address. Other members are dialled as logged.
 */
import { type InquiryReply, type ListedPeer, peerOf } from "../../model/enrollment";
import { type Address, type Member, membersOf, type NodeId } from "../../model/types";
import type { Peer, Transport } from "../links/transport";
import { every, type Interval } from "../raft/module";
import type { RaftActor } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";

/** As often as a closed link is dialled again. */
const CHECK_MS = 1_000;

export interface GivenAddressesOptions {
  readonly id: NodeId;
  readonly clock: Clock;
  readonly raft: Pick<RaftActor, "configuration" | "context">;
  readonly transport: Pick<Transport, "links">;
  readonly inquire?: Transport["inquire"];
  readonly givenAddresses?: ReadonlyMap<NodeId, Address> | undefined;
  /** The entries of `--peers`. They also cover members that the recovered log lacks. */
  readonly listedPeers?: readonly ListedPeer[] | undefined;
}

export class GivenAddresses {
  readonly #options: GivenAddressesOptions;
  readonly #onOutdated: () => void;
  readonly #interval: Interval;
  /** The members for which the log has turned out to be right. */
  readonly #outdated = new Set<NodeId>();
  readonly #pending = new Set<NodeId>();

  constructor(options: GivenAddressesOptions, onOutdated: () => void) {
    this.#options = options;
    this.#onOutdated = onOutdated;
    this.#interval = every(options.clock, CHECK_MS, () => this.check());
  }

  start(): void {
    if (this.#options.givenAddresses?.size) this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
    this.#pending.clear();
  }

  /** Returns the member's given address, unless there is none or it is outdated. */
  addressOf({ id, name }: Member): Address | undefined {
    if (this.#outdated.has(id)) return undefined;
    const { givenAddresses, listedPeers } = this.#options;
    return givenAddresses?.get(id) ?? listedPeers?.find((peer) => peer.name === name)?.address;
  }

  /** Queries the logged address of each member that is not reachable at another, given one. */
  check(): void {
    const { id: ownId, inquire, raft, transport } = this.#options;
    const { peerAddress } = raft.context;
    if (inquire === undefined || peerAddress === null) return;
    const members = membersOf(raft.configuration);
    const self = peerOf({ ...members.find(({ id }) => id === ownId), id: ownId, peerAddress });
    for (const { address, peer, state } of transport.links()) {
      const member = members.find(({ id }) => id === peer);
      if (member === undefined || state === "open" || this.#pending.has(peer)) continue;
      if (address !== this.addressOf(member) || address === member.peerAddress) continue;
      this.#pending.add(peer);
      inquire(peerOf(member), { kind: "state", ...self }, (reply) => this.#onReply(peer, reply));
    }
  }

  #onReply(id: NodeId, reply: InquiryReply): void {
    if (!this.#pending.delete(id) || reply.kind !== "member" || reply.nodeId !== id) return;
    if (!this.listsCurrentAddress(membersOf(reply.committed))) return;
    this.#outdated.add(id);
    this.#onOutdated();
  }

  /** Whether `members` has this node, or a peer with an open link, at its current address. */
  private listsCurrentAddress(members: readonly Member[]): boolean {
    const { id: ownId, raft, transport } = this.#options;
    const reached: readonly Peer[] = transport
      .links()
      .filter(({ state }) => state === "open")
      .map(({ address, peer }) => ({ id: peer, address }));
    return members.some(({ id, peerAddress }) =>
      id === ownId
        ? peerAddress === raft.context.peerAddress
        : reached.some((peer) => peer.id === id && peer.address === peerAddress),
    );
  }
}
