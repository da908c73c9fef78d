/**
 * Finds the time in which a node was joining. Such a node starts with the founding members, dials
 * them and replays the later memberships, although all of those nodes may have left long ago. What
 * it records about them does not describe the cluster until a membership lists the node itself.
 */
import type { Transition } from "../../client/index";
import { causeOf } from "./causes";

/** Returns the voters and learners that a transition lists, or null if it is no membership. */
export function membersOf(record: Transition | null | undefined): readonly number[] | null {
  const cause = causeOf(record, "members");
  return cause && [...cause.nodes, ...cause.learners];
}

export interface Joining {
  /** The first membership that lists the node. Null if it has not received one. */
  readonly listed: Transition | null;
  /** The memberships before it, which are outdated. */
  readonly replayed: readonly Transition[];
}

/** Returns null if a node's journal begins when it was a member, or has no membership. */
export function findJoining(transitions: readonly Transition[]): Joining | null {
  const memberships = transitions.filter(membersOf);
  const at = memberships.findIndex((each) => membersOf(each)?.includes(each.node));
  const [first] = memberships;
  if (first === undefined) return null;
  if (at === -1) return { listed: null, replayed: memberships };
  // If the oldest records were dropped, the journal can begin just before the node's addition.
  const isAdded = first.from !== null && causeOf(first, "members")?.learners.includes(first.node);
  if (at === 0 && !isAdded) return null;
  return { listed: memberships[at] ?? null, replayed: memberships.slice(0, at) };
}
