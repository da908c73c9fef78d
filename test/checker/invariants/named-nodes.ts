/** The rules of founding and joining. See docs/reference/founding.md. */
import { pledgeFor } from "../../../src/machines/enrollment/survey";
import { configurationOf } from "../../../src/machines/raft/context";
import { type ClusterId, type DiskId, membersOf } from "../../../src/model/types";
import {
  FOUNDERS_AGREE,
  LEARNER_FIRST,
  ONE_CLUSTER,
  ONE_DISK_PER_ID,
  PINNED_CLUSTER,
} from "../check-names";
import { type Invariant, isNewMember } from "./invariant";

/**
 * There is never a second cluster. Founders may start over, but only before any has led, and
 * only after all have left the first attempt.
 */
export const oneCluster: Invariant = {
  name: ONE_CLUSTER,
  watch: ({ cluster }, violate) => {
    let led: ClusterId | undefined;
    return {
      onBooted({ name, naming, running }) {
        if (naming === null) return;
        const own = running?.identity.clusterId;
        const ids = [led, ...cluster.nodes.map((node) => node.running?.identity.clusterId)];
        const other = ids.find((id) => id !== undefined && id !== own);
        if (other !== undefined) violate(`${name} starts in cluster ${own}, beside ${other}`);
      },
      onChanged({ running }, { leadership }) {
        if (leadership !== null) led ??= running?.identity.clusterId;
      },
    };
  },
};

/**
 * A disk ID pledges itself to one set of founders and one backup, and a node founds a cluster only
 * when all other founders have made that pledge. Two clusters therefore never share a founder.
 */
export const foundersAgree: Invariant = {
  name: FOUNDERS_AGREE,
  watch: ({ cluster }, violate) => {
    const pledges = new Map<DiskId | null, string>();
    const founded = new Set<ClusterId>();
    return {
      onEvent() {
        for (const { enrollment, name, running } of cluster.nodes) {
          const state = running ? undefined : enrollment?.state();
          if (state?.kind !== "empty" || state.pledge === null) continue;
          const first = pledges.get(state.diskId) ?? state.pledge;
          if (first !== state.pledge) violate(`${name} pledges disk ${state.diskId} again`);
          pledges.set(state.diskId, first);
        }
      },
      onBooted({ name, naming, running }) {
        if (naming === null || running === null || founded.has(running.identity.clusterId)) return;
        const { clusterId, diskId: own, founders, restoredFrom } = running.identity;
        // A node that joins a restored cluster stores its final ID, which no founder has stored.
        if (!founders.voters.some(({ diskId }) => diskId === own)) return;
        founded.add(clusterId);
        const expected = pledgeFor(founders, restoredFrom);
        for (const { diskId, name: founder } of founders.voters) {
          const pledge = pledges.get(diskId) ?? (diskId === own ? expected : null);
          if (pledge === expected) continue;
          violate(`${name} founds a cluster of ${expected}, but ${founder} has pledged ${pledge}`);
        }
      },
    };
  },
};

/** A named node with an empty disk never resumes an ID, whose votes it would not know. */
export const oneDiskPerId: Invariant = {
  name: ONE_DISK_PER_ID,
  watch: (_, violate) => {
    const started = new Set<string>();
    return {
      onBooted(node) {
        if (node.running === null) return;
        const { clusterId, nodeId } = node.running.identity;
        const member = `node ${nodeId} of cluster ${clusterId}`;
        if (isNewMember(node) && started.has(member)) violate(`${node.name} is ${member} again`);
        started.add(member);
      },
    };
  },
};

/** A pinned node runs only in the cluster that it is pinned to. */
export const keepsToPin: Invariant = {
  name: PINNED_CLUSTER,
  watch: (_, violate) => ({
    onBooted({ foundingRules, name, running }) {
      const pinned = foundingRules?.pinnedCluster;
      const own = running?.identity.clusterId;
      if (pinned && own !== pinned) violate(`${name} starts in cluster ${own}, not in ${pinned}`);
    },
  }),
};

/** A new member has no data and may never start, so it cannot vote yet (Thesis §4.2.1). */
export const learnerFirst: Invariant = {
  name: LEARNER_FIRST,
  watch: (_, violate) => ({
    onChanged(node, after, before) {
      if (!after.leadership || !before?.leadership) return;
      if (after.configurations === before.configurations) return;
      const known = membersOf(configurationOf(before));
      const { voters } = configurationOf(after);
      const added = voters.find(({ id }) => !known.some((member) => member.id === id));
      if (added) violate(`leader ${node.id} adds node ${added.id} as a voter`);
    },
  }),
};
