/** Validates and applies membership changes that an operator requests (Thesis §4.2). */
import { findNamesake } from "../../model/enrollment";
import { MEMBER_IDS_EXHAUSTED, nextMemberId } from "../../model/member-ids";
import type { Configuration, Learner, MembershipChange, NodeId } from "../../model/types";
import { membersOf } from "../../model/types";
import {
  configurationOf,
  hasBindings,
  inOrder,
  isConfigurationPending,
  isVoter,
  majority,
} from "./context";
import { appendConfiguration, mayChange, withMember, withVoter } from "./membership";
import type { ChangeRefusal, On, RaftContext, RaftUpdate } from "./types";

type ChangeRequested = On<"member.changeRequested">;
type Change<K extends MembershipChange["kind"]> = Extract<MembershipChange, { kind: K }>;

/** Maximum number of voters and learners combined. Larger clusters are slower, not safer. */
export const MEMBERS_MAX = 16;
/**
 * Maximum number of removed ids that the configuration retains. The oldest are dropped first, and
 * their reuse is then no longer detected.
 */
export const REMOVED_MAX = 1000;

/** The new configuration, or the reason for refusing the change. */
type ChangeResult = Configuration | ChangeRefusal;

const refuse = (code: ChangeRefusal["code"], detail: string): ChangeRefusal => ({ code, detail });

/** Appends the new configuration and reports its index, or reports a refusal. */
export function changeMembers(context: RaftContext, event: ChangeRequested): RaftUpdate {
  const { request } = event;
  const result = evaluateChange(context, event);
  if ("code" in result) {
    return { effects: [{ type: "declineChange", request, refusal: result }] };
  }
  return inOrder(context, result, appendConfiguration, ({ log }) => ({
    effects: [{ type: "changeAppended", request, index: log.lastIndex }],
  }));
}

/** Refuses the change because this node is not a serving leader. The actor may retry elsewhere. */
export const declineChange = (_: RaftContext, { request }: ChangeRequested): RaftUpdate => ({
  effects: [
    {
      type: "declineChange",
      request,
      refusal: refuse("not_leader", "this node is not the leader, or is stepping down"),
    },
  ],
});

function evaluateChange(context: RaftContext, event: ChangeRequested): ChangeResult {
  if (isConfigurationPending(context)) {
    const { configurations } = context;
    const index = configurations.at(-1)?.index;
    const detail = `another change, entry ${index}, is not committed yet: send one at a time`;
    return refuse("change_under_way", detail);
  }
  if (!mayChange(context)) {
    return refuse("not_ready", "the leader has not committed an entry of its own term yet");
  }
  const { change } = event;
  switch (change.kind) {
    case "add": {
      const { id, peerAddress, stays } = change;
      return add(configurationOf(context), { id, peerAddress, diskId: null, stays });
    }
    case "remove":
      return remove(context, change, event.reachable);
    case "move":
      return move(context, change);
    case "promote":
      return promote(context, change);
    case "demote":
      return demote(context, change, event.reachable);
    case "name":
      return assignName(context, change);
    case "enroll":
      return enroll(context, change, event.reachable);
  }
}

function add(configuration: Configuration, learner: Learner): ChangeResult {
  const { id, peerAddress } = learner;
  const members = membersOf(configuration);
  if (members.some((member) => member.id === id)) {
    return refuse("id_in_use", `node ${id} is already a member`);
  }
  if (configuration.removed.some((member) => member.id === id)) {
    return refuse("id_removed", `node ${id} was removed, and ids cannot be reused`);
  }
  const addressOwner = members.find((member) => member.peerAddress === peerAddress);
  if (addressOwner) {
    return refuse(
      "address_in_use",
      `${peerAddress} is the peer address of node ${addressOwner.id}`,
    );
  }
  if (members.length >= MEMBERS_MAX) {
    return refuse("too_many", `a cluster has at most ${MEMBERS_MAX} members`);
  }
  return { ...configuration, learners: [...configuration.learners, learner] };
}

function remove(
  context: RaftContext,
  { force, id }: Omit<Change<"remove">, "kind">,
  reachable: readonly NodeId[],
): ChangeResult {
  const configuration = configurationOf(context);
  const member = membersOf(configuration).find((other) => other.id === id);
  if (member === undefined) return unknownMember(configuration, id);
  const wasVoter = isVoter(context, id);
  const voters = configuration.voters.filter((voter) => voter.id !== id);
  if (voters.length === 0) return refuse("last_voter", `node ${id} is the last voter`);
  const needed = majority(voters.length);
  const left = voters.filter((voter) => reachable.includes(voter.id)).length;
  // Only voters bound to a disk count toward a quorum, and binding another voter needs a quorum. So
  // `force` does not override this check.
  const bound = voters.filter((voter) => voter.diskId !== null).length;
  if (wasVoter && hasBindings(configuration) && bound < needed) {
    const detail = `${needed} remaining voters must have connected before, but only ${bound} have`;
    return refuse("never_bound", `without node ${id} no leader could be elected: ${detail}`);
  }
  if (wasVoter && left < needed && !force) {
    const detail =
      `without node ${id} there are ${voters.length} voters: ` +
      `${needed} needed, ${left} reachable; ` +
      "use force=true to remove it anyway";
    return refuse("quorum_lost", detail);
  }
  // A learner that never connected has acknowledged nothing, so its id can be reused.
  const neverConnected = !wasVoter && member.diskId === null;
  const tombstones = neverConnected ? [] : [{ id, diskId: member.diskId }];
  return {
    voters,
    learners: configuration.learners.filter((learner) => learner.id !== id),
    removed: [...configuration.removed, ...tombstones].slice(-REMOVED_MAX),
  };
}

function move(context: RaftContext, { id, peerAddress }: Change<"move">): ChangeResult {
  const configuration = configurationOf(context);
  const members = membersOf(configuration);
  const member = members.find((other) => other.id === id);
  if (member === undefined) return unknownMember(configuration, id);
  const addressOwner = members.find(
    (other) => other.id !== id && other.peerAddress === peerAddress,
  );
  if (addressOwner) {
    return refuse(
      "address_in_use",
      `${peerAddress} is the peer address of node ${addressOwner.id}`,
    );
  }
  return withMember(configuration, { ...member, peerAddress });
}

function promote(context: RaftContext, { id }: Change<"promote">): ChangeResult {
  const configuration = configurationOf(context);
  const learner = configuration.learners.find((other) => other.id === id);
  if (learner === undefined) {
    return isVoter(context, id)
      ? refuse("already_voter", `node ${id} is already a voter`)
      : unknownMember(configuration, id);
  }
  const { leadership, log } = context;
  const match = leadership?.matchIndex.get(id) ?? 0;
  const isReady = learner.diskId !== null && (leadership?.catchUp.get(id)?.roundsKeptUp ?? 0) > 0;
  if (!isReady) {
    const detail = `it has ${match} of ${log.lastIndex} entries and has not stayed caught up`;
    return refuse("lags", `node ${id} lags: ${detail}`);
  }
  return withVoter(configuration, learner);
}

/**
 * Adds a named learner under an ID that was never used, bound to the applicant's disk. Removing its
 * former self in the same entry changes at most one voter, and leaves no step to crash between.
 */
function enroll(
  context: RaftContext,
  { diskId, name, peerAddress, replaces }: Change<"enroll">,
  reachable: readonly NodeId[],
): ChangeResult {
  const before = configurationOf(context);
  const former = findNamesake(membersOf(before), { name, address: peerAddress });
  if ((former?.id ?? null) !== replaces || former?.diskId === diskId) {
    return refuse("name_in_use", `the member named ${name} has just changed`);
  }
  if (former !== undefined && reachable.includes(former.id)) {
    const detail = `it is still reachable at ${former.peerAddress}`;
    return refuse("name_in_use", `node ${former.id} has the name ${name}, and ${detail}`);
  }
  const rest = former ? remove(context, { id: former.id, force: false }, reachable) : before;
  if ("code" in rest) return rest;
  const id = nextMemberId([...membersOf(before), ...before.removed].map(({ id }) => id));
  if (id === null) return refuse("too_many", MEMBER_IDS_EXHAUSTED);
  const stays = before.learners.some((learner) => learner === former && learner.stays);
  return add(rest, { id, name, peerAddress, diskId, stays });
}

/** For quorums, this equals a removal, so the same checks apply. */
function demote(
  context: RaftContext,
  { id }: Change<"demote">,
  reachable: readonly NodeId[],
): ChangeResult {
  const { learners, removed, voters } = configurationOf(context);
  const voter = voters.find((other) => other.id === id && id !== context.id);
  if (voter === undefined) return refuse("unknown_member", `node ${id} is not a voting follower`);
  const rest = remove(context, { id, force: false }, reachable);
  if ("code" in rest) return rest;
  return { voters: rest.voters, learners: [...learners, { ...voter, stays: false }], removed };
}

function assignName(context: RaftContext, { id, name }: Change<"name">): ChangeResult {
  const configuration = configurationOf(context);
  const members = membersOf(configuration);
  const member = members.find((other) => other.id === id);
  if (member === undefined) return unknownMember(configuration, id);
  const owner = members.find((other) => other.name === name);
  if (owner) return refuse("name_in_use", `node ${owner.id} has the name ${name}`);
  return withMember(configuration, { ...member, name });
}

function unknownMember({ removed }: Configuration, id: NodeId): ChangeRefusal {
  const wasRemoved = removed.some((member) => member.id === id);
  return refuse("unknown_member", `node ${id} ${wasRemoved ? "was removed" : "is not a member"}`);
}
