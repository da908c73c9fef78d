import { configurationOf, majority } from "../../../src/machines/raft/context";
import type { RaftContext } from "../../../src/machines/raft/types";
import { type Configuration, membersOf } from "../../../src/model/types";
import { CONFIGURATION_CHANGES } from "../check-names";
import type { Invariant } from "./invariant";

const isPlain = ({ voters }: Configuration) => voters.every(({ diskId }) => diskId === null);

/** Returns the voters that count: the bound ones, or all if none is bound. */
function decidersOf(configuration: Configuration, byDisk: boolean): ReadonlySet<string> {
  const { voters } = configuration;
  const deciders = isPlain(configuration) ? voters : voters.filter(({ diskId }) => diskId !== null);
  return new Set(deciders.map(({ diskId, id }) => (byDisk ? `${id} on ${diskId}` : `${id}`)));
}

/** Whether every quorum of `a` intersects every quorum of `b`, comparing disk IDs. */
function quorumsIntersect(a: Configuration, b: Configuration): boolean {
  // Before any binding, voters are identified by node ID.
  const byDisk = !isPlain(a) && !isPlain(b);
  const [deciders, others] = [decidersOf(a, byDisk), decidersOf(b, byDisk)];
  const common = [...deciders].filter((decider) => others.has(decider)).length;
  const [needed, needed2] = [majority(a.voters.length), majority(b.voters.length)];
  // The smallest overlap occurs when each quorum uses its non-shared voters first.
  const shared = Math.max(0, needed - (deciders.size - common));
  const shared2 = Math.max(0, needed2 - (others.size - common));
  return shared + shared2 > common;
}

const isSame = (a: ReadonlySet<string>, b: ReadonlySet<string>): boolean =>
  a.size === b.size && [...a].every((decider) => b.has(decider));

const haveSameVoters = (a: Configuration, b: Configuration): boolean =>
  isSame(decidersOf(a, true), decidersOf(b, true));

/** Whether the only change is the first binding of the founders' disk IDs. */
const isFirstBinding = (after: Configuration, before: Configuration): boolean =>
  isPlain(before) && !isPlain(after) && isSame(idsOf(after), idsOf(before));

const idsOf = (configuration: Configuration): ReadonlySet<string> =>
  new Set([
    ...configuration.voters.map(({ id }) => `${id}`),
    ...configuration.learners.map(({ id }) => `learner ${id}`),
    ...configuration.removed.map(({ id }) => `removed ${id}`),
  ]);

/** Whether the leader has committed in its own term. */
const isEstablished = ({ commitIndex, leadership }: RaftContext): boolean =>
  leadership !== null && commitIndex >= leadership.firstIndex;

/** Describes what is invalid about a configuration change, or returns null. */
function faultOf(before: Configuration, after: Configuration): string | null {
  if (after.voters.length === 0) return "has no voters";
  const members = membersOf(after).map(({ id }) => id);
  if (new Set(members).size < members.length) return "lists a node twice";
  const gone = before.removed.find(({ id }) => !after.removed.some((other) => other.id === id));
  if (gone) return `drops the removal record of node ${gone.id}`;
  const reused = after.removed.find(({ id }) => members.includes(id));
  if (reused) return `reuses the ID of node ${reused.id}`;
  const lost = membersOf(before).find(
    ({ diskId, id }) =>
      diskId !== null &&
      !members.includes(id) &&
      !after.removed.some((other) => other.id === id && other.diskId === diskId),
  );
  if (lost) return `drops node ${lost.id} without recording its removal`;
  const rebound = membersOf(before).find(({ diskId, id }) => {
    const now = membersOf(after).find((member) => member.id === id);
    return now !== undefined && diskId !== null && now.diskId !== diskId;
  });
  if (rebound) return `binds node ${rebound.id} to another disk`;
  return quorumsIntersect(before, after) ? null : "has a quorum disjoint from a previous quorum";
}

/**
 * Configurations change one at a time, with intersecting quorums. Except for the first
 * bindings, a leader changes none before it has committed in its own term (Ongaro 2015). Node and
 * disk IDs are never reused. A learner is promoted only after it has caught up to the start of the
 * leader's term (Thesis §4.2.1).
 */
export const configurations: Invariant = {
  name: CONFIGURATION_CHANGES,
  watch: (_, violate) => ({
    onChanged(node, after, before) {
      if (before === null || after.configurations === before.configurations) return;
      const pending = after.configurations.filter(({ index }) => index > after.commitIndex);
      if (after.leadership !== null && pending.length > 1) {
        violate(`leader ${node.id} has ${pending.length} uncommitted configurations`);
      }
      after.configurations.slice(1).forEach(({ configuration, index }, position) => {
        const previous = after.configurations[position]?.configuration ?? configuration;
        const fault = faultOf(previous, configuration);
        if (fault !== null) violate(`the configuration at ${index} ${fault}`);
      });
      const isAppended = after.configurations.at(-1)?.index !== before.configurations.at(-1)?.index;
      if (after.leadership === null || !isAppended) return;
      const [now, then] = [configurationOf(after), configurationOf(before)];
      const promoted = then.learners.find(({ id }) => now.voters.some((voter) => voter.id === id));
      const match = promoted && after.leadership.matchIndex.get(promoted.id);
      if (promoted && (match ?? 0) < after.leadership.firstIndex) {
        violate(`leader ${node.id} promotes ${promoted.id}, which holds ${match} entries`);
      }
      if (isEstablished(after)) return;
      if (isFirstBinding(now, then)) return;
      const what = haveSameVoters(now, then) ? "the configuration" : "who votes";
      violate(`leader ${node.id} changes ${what} before it has committed in its term`);
    },
  }),
};
