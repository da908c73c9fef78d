/**
 * Membership changes that a leader makes by itself (Raft §6, Thesis §4). Deviation: a member is an
 * id bound to the disk that remembers its votes and acknowledgements. Bindings, addresses and
 * promotions are entries in the log like any other.
 */
import type { Address, Configuration, DiskId, Learner, Member, NodeId } from "../../model/types";
import { membersOf } from "../../model/types";
import {
  configurationOf,
  hasBindings,
  inOrder,
  isConfigurationPending,
  isRemoved,
  majority,
  nothing,
  peersOf,
  votersOf,
} from "./context";
import { appendDrafts, hasCommittedInTerm } from "./leader";
import { beginProgress } from "./progress";
import { tellPeers } from "./replicator";
import type { CatchUp, Leadership, On, RaftContext, RaftUpdate } from "./types";

/** The disk that a member greeted with, or this node's own; null for a member not met. */
const metDisk = (context: RaftContext, id: NodeId): DiskId | null =>
  id === context.id ? context.diskId : (context.peers.get(id)?.diskId ?? null);

/** Where a member says it is reached now; null where it says nothing. */
const metAddress = (context: RaftContext, id: NodeId): Address | null =>
  id === context.id ? context.peerAddress : (context.peers.get(id)?.peerAddress ?? null);

/** The configuration with one member, voter or learner, as `changed` has it. */
export function withMember(configuration: Configuration, changed: Member): Configuration {
  const replace = <T extends Member>(member: T): T =>
    member.id === changed.id ? { ...member, ...changed } : member;
  const { learners, removed, voters } = configuration;
  return { voters: voters.map(replace), learners: learners.map(replace), removed };
}

/** The configuration with one more voter that was a learner. */
export function withVoter(configuration: Configuration, learner: Learner): Configuration {
  const { diskId, id, peerAddress } = learner;
  const voters = [...configuration.voters, { id, peerAddress, diskId }].sort((a, b) => a.id - b.id);
  const learners = configuration.learners.filter((other) => other !== learner);
  return { ...configuration, voters, learners };
}

/**
 * "At most one uncommitted" change at a time, and none before the leader has committed in its own
 * term (Thesis §4.1, Ongaro 2015): two leaders' changes could otherwise make majorities that do not
 * meet. In force, and counted by, as soon as it is appended.
 */
export const mayChange = (context: RaftContext): boolean =>
  hasCommittedInTerm(context) &&
  !isConfigurationPending(context) &&
  !isRemoved(context, context.id);

/** A leader changes nothing by itself during a transfer: its successor would lack the entry. */
const mayChangeItself = (context: RaftContext): boolean =>
  mayChange(context) && context.leadership?.transferTo === null;

/**
 * "The new configuration takes effect on each server as soon as it is added to that server's log"
 * (Thesis §4.1): the leader replicates to its members from then on.
 */
export const appendConfiguration = (
  context: RaftContext,
  configuration: Configuration,
): RaftUpdate =>
  inOrder(
    context,
    [{ kind: "configuration", configuration }],
    appendDrafts,
    ({ configurations, log }) => ({
      context: { configurations: [...configurations, { index: log.lastIndex, configuration }] },
    }),
    (now) => ({ context: { leadership: now.leadership && withPeers(now, now.leadership) } }),
  );

/**
 * Forgets all about peers that have left, because answers of an earlier membership must not count
 * for a later one. New peers begin like any other.
 */
function withPeers(context: RaftContext, leadership: Leadership): Leadership {
  const peers = peersOf(context);
  const keep = <T>(map: ReadonlyMap<NodeId, T>) =>
    new Map([...map].filter(([id]) => peers.includes(id)));
  return {
    ...leadership,
    progress: new Map(
      peers.map((id) => [id, leadership.progress.get(id) ?? beginProgress(id, context.log)]),
    ),
    matchIndex: keep(leadership.matchIndex),
    answeredRound: keep(leadership.answeredRound),
    catchUp: keep(leadership.catchUp),
    heard: new Set([...leadership.heard].filter((id) => peers.includes(id))),
  };
}

/**
 * The configuration with every founder bound that was met, for a cluster without bindings. null
 * where that is no majority: from then on only bound members count, and too few of them could never
 * bind another.
 */
export function bindFounders(context: RaftContext): Configuration | null {
  const voters = votersOf(context).map((member) => ({
    ...member,
    diskId: metDisk(context, member.id),
  }));
  const bound = voters.filter(({ diskId }) => diskId !== null).length;
  return bound >= majority(voters.length) ? { ...configurationOf(context), voters } : null;
}

/**
 * The configuration with one more member bound that was met; null where there is none. One at a
 * time, for each voter adds to those who decide: "majorities of the old and new configurations
 * overlap" (Thesis §4.1) only then.
 */
export function bindNext(context: RaftContext): Configuration | null {
  const configuration = configurationOf(context);
  const next = membersOf(configuration).find(
    ({ diskId, id }) => diskId === null && metDisk(context, id) !== null,
  );
  if (next === undefined) return null;
  return withMember(configuration, { ...next, diskId: metDisk(context, next.id) });
}

/** Binds members met for the first time. A cluster without bindings binds its founders at once. */
export function bindNewMembers(context: RaftContext): RaftUpdate {
  if (!mayChangeItself(context)) return nothing;
  const isYoung = !hasBindings(configurationOf(context));
  const configuration = isYoung ? bindFounders(context) : bindNext(context);
  return configuration === null ? nothing : appendConfiguration(context, configuration);
}

const staysAt = (context: RaftContext, id: NodeId, address: Address): boolean =>
  (metAddress(context, id) ?? address) === address;

/** Stores the new address of a member that greets from another one. */
export function moveMembers(context: RaftContext): RaftUpdate {
  if (!mayChangeItself(context)) return nothing;
  const configuration = configurationOf(context);
  const members = membersOf(configuration);
  // Two members may have swapped addresses: each leaves its old one to the other.
  const isTaken = (address: Address) =>
    members.some(({ id, peerAddress }) => peerAddress === address && staysAt(context, id, address));
  const moved = members.find((member) => {
    const address = metAddress(context, member.id);
    return address !== null && address !== member.peerAddress && !isTaken(address);
  });
  if (moved === undefined) return nothing;
  const peerAddress = metAddress(context, moved.id) ?? moved.peerAddress;
  return appendConfiguration(context, withMember(configuration, { ...moved, peerAddress }));
}

/**
 * "The replication of entries to the new server is split into rounds. Each round replicates all the
 * log entries present in the leader's log at the start of the round" (Thesis §4.2.1). A round is
 * examined with each check of the quorum, once per election timeout.
 */
export function advanceCatchUp(context: RaftContext): ReadonlyMap<NodeId, CatchUp> {
  const { leadership, log } = context;
  const { learners } = configurationOf(context);
  const fresh = { target: log.lastIndex, checks: 0, keepsUp: false };
  return new Map(
    learners.map(({ id }) => {
      const round = leadership?.catchUp.get(id);
      if (round === undefined) return [id, fresh];
      const match = leadership?.matchIndex.get(id) ?? 0;
      if (match < round.target) return [id, { ...round, checks: round.checks + 1, keepsUp: false }];
      // "If the last round lasts less than an election timeout, then the leader adds the new
      // server to the cluster, under the assumption that there are not enough unreplicated entries
      // to create a significant availability gap."
      return [id, { ...fresh, keepsUp: round.checks === 0 }];
    }),
  );
}

/** Makes a voter of a learner that keeps up. */
export function promoteLearners(context: RaftContext): RaftUpdate {
  const { leadership } = context;
  const configuration = configurationOf(context);
  if (leadership === null || configuration.learners.length === 0) return nothing;
  const catchUp = advanceCatchUp(context);
  const noted = { ...context, leadership: { ...leadership, catchUp } };
  const ready = configuration.learners.find(
    ({ diskId, id, stays }) =>
      !stays && diskId !== null && leadership.heard.has(id) && catchUp.get(id)?.keepsUp === true,
  );
  if (ready === undefined || !mayChangeItself(context)) return { context: noted };
  return appendConfiguration(noted, withVoter(configuration, ready));
}

export function notePeerMet(context: RaftContext, event: On<"peer.met">): RaftUpdate {
  const { type: _, peer, ...met } = event;
  return { context: { peers: new Map(context.peers).set(peer, met) } };
}

export function notePeerLost(context: RaftContext, event: On<"peer.lost">): RaftUpdate {
  const peers = new Map(context.peers);
  peers.delete(event.peer);
  return inOrder(
    context,
    event,
    () => ({ context: { peers } }),
    (now) => tellPeers(now, "link.lost", null, event.peer),
  );
}
