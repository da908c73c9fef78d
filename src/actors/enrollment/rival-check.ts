/**
 * Warns if a node in `--peers` is a *rival*: one that serves another history. It may have founded
 * another cluster, or `balsa recover` may have run beside a live majority. No node can know which
 * history the operator wants, so both keep serving and report each other.
 *
 * An open link proves membership, so a healthy cluster needs no checks. Each other listed node gets
 * an inquiry every few seconds, and is reported once three replies in a row show a rival. An
 * unlisted node, such as one with `--id`, is checked as a *suspect* after a failed handshake.
 *
 * The same replies show whether so many voters have lost their data that no leader can be elected.
 * `recoveryAdvice` reports that.
 */

import { type Relation, relation } from "../../machines/cluster-relation";
import { describeExclusion, EMPTY_NODES_WARNING, findExclusion } from "../../machines/exclusion";
import { describeLostMajority, findLostMajority } from "../../machines/lost-majority";
import { configurationOf, isRemoved } from "../../machines/raft/context";
import type { Rival } from "../../model/cluster-status";
import {
  type InquiryReply,
  type ListedPeer,
  type MemberState,
  type Naming,
  type PeerReply,
  peerOf,
} from "../../model/enrollment";
import type { Hello } from "../../model/messages";
import { type ClusterId, membersOf, type NodeId } from "../../model/types";
import { recoverCommand } from "../../store/directory/data-files";
import type { Identity } from "../../store/ports";
import type { Transport } from "../links/transport";
import type { ClusterView } from "../members/cluster-view";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftActor } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import type { Roster } from "./roster";

const CHECK_MS_MIN = 2_000;
/** A founder that is starting over, or a newly removed member, briefly looks like a rival. */
const SIGHTINGS_MIN = 3;
/** Bounds the inquiries that refused handshakes can cause. */
const SUSPECTS_MAX = 16;

const CAUSES: Readonly<Record<Relation, Rival["cause"] | null>> = {
  same: null,
  ancestor: "recovered",
  successor: "recovered",
  forked: "recovered",
  foreign: "founded",
};

export interface RivalCheckOptions {
  readonly naming: Naming | null;
  readonly identity: Pick<Identity, "configured" | "nodeId">;
  readonly dataDirectory?: string | undefined;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly inquire: Transport["inquire"];
  readonly raft: Pick<RaftActor, "context">;
  readonly roster: Pick<Roster, "state">;
  readonly view: Pick<ClusterView, "clusterId" | "links">;
}

export class RivalCheck implements Module {
  readonly #options: RivalCheckOptions;
  readonly #interval: Interval;
  /** The number of consecutive checks that found a rival, by its name. */
  readonly #sightings = new Map<string, number>();
  readonly #rivals = new Map<string, Rival>();
  readonly #pending = new Set<string>();
  /** The unlisted nodes to check, by name. */
  readonly #suspects = new Map<string, ListedPeer>();
  readonly #clustersWithLeader = new Set<ClusterId>();
  /** The last reply of each listed peer that is being checked, by name. */
  readonly #replies = new Map<string, PeerReply>();
  #loggedAdvice: string | null = null;
  #isStopped = false;

  constructor(options: RivalCheckOptions) {
    this.#options = options;
    const delayMs = Math.max(CHECK_MS_MIN, options.electionTimeoutMs);
    this.#interval = every(options.clock, delayMs, () => this.#check());
  }

  get rivals(): readonly Rival[] {
    return [...this.#rivals.values()];
  }

  /** Explains how to continue if the cluster needs a recovery, or has had one elsewhere. */
  recoveryAdvice(): string | null {
    const { dataDirectory = "DIR", naming, roster } = this.#options;
    const own = { ...(naming ?? this.#unnamedSelf()), reply: roster.state() };
    if (own.reply.hasLeader) return null;
    const replies = [own, ...this.#replies.values()];
    const exclusion = findExclusion(own.reply, replies);
    if (exclusion !== null) return describeExclusion(exclusion);
    const found = this.#replies.size === 0 ? null : findLostMajority(own.reply, replies);
    if (found === null) return null;
    const isOnlySurvivor = found.survivors.every((name) => name === own.name);
    return describeLostMajority(found, isOnlySurvivor ? recoverCommand(dataDirectory) : undefined);
  }

  start(): void {
    if (this.#options.naming !== null) this.#interval.start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#interval.stop();
    this.#pending.clear();
  }

  /** Whether a node of that cluster has reported a leader since this node started. */
  hasHadLeader(id: ClusterId): boolean {
    return this.#clustersWithLeader.has(id);
  }

  /** A member has refused this node as removed, or as one of another cluster. */
  onRefused(id: NodeId): void {
    const { raft, view } = this.#options;
    const member = membersOf(configurationOf(raft.context)).find((one) => one.id === id);
    const link = view.links().find(({ peer }) => peer === id);
    if (member && link) this.suspect(peerOf({ ...member, peerAddress: link.address }));
  }

  /** A recovered cluster does not dial the nodes that it has left behind, but they dial it. */
  onHelloReceived({ clusterId, configuredAddress, naming, nodeId, peerAddress }: Hello): void {
    const address = peerAddress ?? configuredAddress;
    const cause = CAUSES[relation(this.#options.view.clusterId, clusterId)];
    if (address === null || cause !== "recovered") return;
    this.suspect(
      peerOf({ id: nodeId, peerAddress: address, ...(naming && { name: naming.name }) }),
    );
  }

  /** Checks a node that is not in `--peers`, for as long as it responds as a rival. */
  suspect(peer: ListedPeer): void {
    if (this.#isStopped || this.#suspects.size >= SUSPECTS_MAX) return;
    const listed = this.#options.naming?.peers ?? [];
    if (listed.some(({ address, name }) => name === peer.name || address === peer.address)) return;
    this.#suspects.set(peer.name, peer);
    this.#interval.start();
  }

  #check(): void {
    const { inquire, naming, view } = this.#options;
    if (inquire === undefined) return;
    const { address, name } = naming ?? this.#unnamedSelf();
    // A link does not show whether the peer can vote.
    const open = this.#mayLackVoters() ? [] : view.links().filter(({ state }) => state === "open");
    const listed = naming?.peers.filter((peer) => peer.name !== name) ?? [];
    for (const peer of [...listed, ...this.#suspects.values()]) {
      if (this.#pending.has(peer.name)) continue;
      if (open.some((link) => link.address === peer.address)) {
        this.#replies.delete(peer.name);
        this.#clear(peer);
        continue;
      }
      this.#pending.add(peer.name);
      inquire(peer, { kind: "state", name, address }, (reply) => {
        if (this.#pending.delete(peer.name)) this.#onReply(peer, reply);
      });
    }
  }

  /** Whether there is no leader, and some node is known to have lost data. */
  #mayLackVoters(): boolean {
    const { hasLeader, mayVote } = this.#options.roster.state();
    const replies = [...this.#replies.values()];
    const isWaiting = ({ reply }: PeerReply) => reply.kind === "empty" || reply.kind === "removed";
    return !hasLeader && (mayVote === false || replies.some(isWaiting));
  }

  #unnamedSelf(): ListedPeer {
    const { identity, raft } = this.#options;
    const { configured, nodeId: id } = identity;
    const own = membersOf(configurationOf(raft.context)).find((member) => member.id === id);
    return peerOf({ id, peerAddress: own?.peerAddress ?? configured ?? "" });
  }

  #recordReply(peer: ListedPeer, reply: InquiryReply): void {
    this.#replies.set(peer.name, { ...peer, reply });
    const advice = this.recoveryAdvice();
    if (advice !== null && advice !== this.#loggedAdvice) this.#options.logger("warn", advice);
    this.#loggedAdvice = advice;
  }

  #onReply(peer: ListedPeer, reply: InquiryReply): void {
    if (!this.#suspects.has(peer.name)) this.#recordReply(peer, reply);
    const cause = reply.kind === "member" ? this.#findCause(reply) : null;
    if (reply.kind !== "member" || cause === null) {
      this.#clear(peer);
      return;
    }
    if (reply.hasLeader) this.#clustersWithLeader.add(reply.clusterId);
    const sightings = (this.#sightings.get(peer.name) ?? 0) + 1;
    this.#sightings.set(peer.name, sightings);
    if (sightings < SIGHTINGS_MIN) return;
    const rival = { name: peer.name, peerAddress: peer.address, clusterId: reply.clusterId, cause };
    this.#rivals.set(peer.name, rival);
    if (sightings === SIGHTINGS_MIN) this.#options.logger("error", describeRival(rival));
  }

  #clear({ name }: ListedPeer): void {
    this.#suspects.delete(name);
    this.#sightings.delete(name);
    if (!this.#rivals.delete(name)) return;
    this.#options.logger("info", `${name} no longer responds as a member of a rival cluster`);
  }

  #findCause(other: MemberState): Rival["cause"] | null {
    const { raft, roster, view } = this.#options;
    const own = roster.state();
    const cause = CAUSES[relation(own, other)];
    if (cause !== null) return cause;
    // In one history, a removed member has no leader.
    if (!own.hasLeader || !other.hasLeader) return null;
    const link = view.links().find(({ peer }) => peer === other.nodeId);
    const isForked =
      isRemoved(raft.context, other.nodeId) ||
      link?.refusal?.code === "removed" ||
      link?.refusal?.code === "foreign_cluster";
    return isForked ? "recovered" : null;
  }
}

export function describeRival({ cause, clusterId, name, peerAddress }: Rival): string {
  const history =
    cause === "founded"
      ? `another cluster, ${clusterId}`
      : `cluster ${clusterId}, which \`balsa recover\` has split from this node's side`;
  return (
    `rival cluster: ${name} at ${peerAddress} belongs to ${history}. Clients ` +
    "may see different data: correct the peer addresses, or back up both clusters, choose one, " +
    `stop the nodes of the other and move their data away; ${EMPTY_NODES_WARNING}. See ` +
    '"Rival clusters" in docs/operations/recovery.md'
  );
}
