/**
 * Keeps checking that the nodes in `--peers` belong to this cluster. A rival is a listed node that
 * serves another history: that of another cluster, or the other side of a `balsa recover` that ran
 * beside a live majority. No node can know which history the operator wants, so both keep serving
 * and report each other. An open link proves membership, so a healthy cluster sends no inquiries.
 */
import { isRemoved } from "../../machines/raft/context";
import { isSameCluster } from "../../model/cluster-id";
import type { Rival } from "../../model/cluster-status";
import type { InquiryReply, ListedPeer, MemberState, Naming } from "../../model/enrollment";
import { membersOf } from "../../model/types";
import type { Transport } from "../links/transport";
import type { ClusterView } from "../members/cluster-view";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftHost } from "../raft/raft-host";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import type { Roster } from "./roster";

const CHECK_MS_MIN = 2_000;
/** A founder that is starting over, or a newly removed member, briefly looks like a rival. */
const SIGHTINGS_MIN = 3;

export interface RivalCheckOptions {
  readonly naming: Naming | null;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly inquire: Transport["inquire"];
  readonly host: Pick<RaftHost, "context">;
  readonly roster: Pick<Roster, "state">;
  readonly view: Pick<ClusterView, "links">;
}

export class RivalCheck implements Module {
  readonly #options: RivalCheckOptions;
  readonly #interval: Interval;
  /** The number of consecutive checks that found a rival, by its name. */
  readonly #sightings = new Map<string, number>();
  readonly #rivals = new Map<string, Rival>();
  readonly #pending = new Set<string>();

  constructor(options: RivalCheckOptions) {
    this.#options = options;
    const delayMs = Math.max(CHECK_MS_MIN, options.electionTimeoutMs);
    this.#interval = every(options.clock, delayMs, () => this.#check());
  }

  get rivals(): readonly Rival[] {
    return [...this.#rivals.values()];
  }

  start(): void {
    if (this.#options.naming !== null) this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
    this.#pending.clear();
  }

  #check(): void {
    const { inquire, naming, view } = this.#options;
    if (naming === null || inquire === undefined) return;
    const { address, name, peers } = naming;
    const open = view.links().filter(({ state }) => state === "open");
    for (const peer of peers) {
      if (peer.name === name || this.#pending.has(peer.name)) continue;
      if (open.some((link) => link.address === peer.address)) {
        this.#clear(peer);
        continue;
      }
      this.#pending.add(peer.name);
      inquire(peer, { kind: "state", name, address }, (reply) => {
        if (this.#pending.delete(peer.name)) this.#onReply(peer, reply);
      });
    }
  }

  #onReply(peer: ListedPeer, reply: InquiryReply): void {
    const cause = reply.kind === "member" ? this.#findCause(reply) : null;
    if (reply.kind !== "member" || cause === null) {
      this.#clear(peer);
      return;
    }
    const sightings = (this.#sightings.get(peer.name) ?? 0) + 1;
    this.#sightings.set(peer.name, sightings);
    if (sightings < SIGHTINGS_MIN) return;
    const rival = { name: peer.name, peerAddress: peer.address, clusterId: reply.clusterId, cause };
    this.#rivals.set(peer.name, rival);
    if (sightings === SIGHTINGS_MIN) this.#options.logger("error", describeRival(rival));
  }

  #clear({ name }: ListedPeer): void {
    this.#sightings.delete(name);
    if (!this.#rivals.delete(name)) return;
    this.#options.logger("info", `${name} no longer responds as a member of a rival cluster`);
  }

  #findCause(other: MemberState): Rival["cause"] | null {
    const { host, roster, view } = this.#options;
    const own = roster.state();
    if (!isSameCluster(own.clusterId, other.clusterId)) return "founded";
    // In one history, a removed member has no leader.
    if (!own.hasLeader || !other.hasLeader) return null;
    const link = view.links().find(({ peer }) => peer === other.nodeId);
    const isForked =
      isRemoved(host.context, other.nodeId) ||
      link?.refusal?.code === "removed" ||
      link?.refusal?.code === "foreign_cluster" ||
      hasDropped(own, other) ||
      hasDropped(other, own);
    return isForked ? "recovered" : null;
  }
}

/** Whether `older` is a member by its own configuration, but not by the later one of `newer`. */
function hasDropped(newer: MemberState, older: MemberState): boolean {
  const listsOlder = ({ committed }: MemberState) =>
    membersOf(committed).some(
      ({ diskId, id }) => id === older.nodeId && (diskId ?? older.diskId) === older.diskId,
    );
  return newer.committedIndex >= older.committedIndex && listsOlder(older) && !listsOlder(newer);
}

export function describeRival({ cause, clusterId, name, peerAddress }: Rival): string {
  const history =
    cause === "founded"
      ? `another cluster, ${clusterId}`
      : "a copy of this cluster that `balsa recover` has split from this node's side";
  return (
    `rival cluster: ${name} at ${peerAddress} is in --peers, but belongs to ${history}. Clients ` +
    "may see different data: stop the nodes of one side and restart them with empty data " +
    "directories, or correct --peers"
  );
}
