import type { DiskId, SnapshotInfo } from "../../../src/model/types";
import type { LogTracker } from "../../../src/simulation/node/log-tracker";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { Recovered } from "../../../src/store/ports";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { RECOVERY_KEEPS_DATA } from "../check-names";
import { type Invariant, isNewMember } from "./invariant";

/** The durable state left by the previous process. */
interface DiskState {
  readonly witness: LogTracker;
  readonly diskId: DiskId | null;
  /** The newest published one. */
  readonly snapshot: SnapshotInfo | null;
}

/**
 * A restart recovers all durable state from the snapshot and the log. A damaged snapshot is
 * reported and replaced by the older one plus the log. Data is lost only after disk damage, and the
 * node then records an index that covers everything it may have acknowledged.
 */
export const recoveryKeeps: Invariant = {
  name: RECOVERY_KEEPS_DATA,
  watch: ({ isDamaged, isRolledBack, mayForget, rottenOf }, violate) => {
    const left = new Map<SimulatedNode, DiskState>();
    const checkSnapshots = (node: SimulatedNode, recovered: Recovered, { snapshot }: DiskState) => {
      const corrupted = rottenOf(node);
      const { damagedSnapshots } = recovered;
      const { lastIndex = 0 } = recovered.snapshot?.info ?? {};
      const isKept = snapshot === null || lastIndex >= snapshot.lastIndex;
      if (!isKept && !corrupted.has(snapshotName(snapshot))) {
        violate(`node ${node.id} has lost its snapshot of ${snapshot.lastIndex}`);
      }
      if (recovered.snapshot && corrupted.has(snapshotName(recovered.snapshot.info))) {
        violate(`node ${node.id} does not detect that its snapshot at ${lastIndex} is damaged`);
      }
      const damageReport = damagedSnapshots.find((line) => !isAbout(line, corrupted));
      if (damageReport)
        violate(`node ${node.id} reports an intact snapshot as damaged: ${damageReport}`);
    };
    return {
      onEnded(node) {
        const diskId = node.running?.identity.diskId ?? left.get(node)?.diskId ?? null;
        const { snapshots } = node.running ?? {};
        const known = left.get(node)?.snapshot ?? null;
        const snapshot = snapshots ? (snapshots.published[0] ?? null) : known;
        left.set(node, { witness: node.witness, diskId, snapshot });
      },
      onBooted(node) {
        const before = left.get(node);
        if (!before || !node.running || isNewMember(node) || isRolledBack(node)) return;
        const { identity, recovered } = node.running;
        const { durableIndex } = before.witness;
        const isSame = identity.diskId === before.diskId;
        const isWhole = node.witness.chainAt(durableIndex) === before.witness.chainAt(durableIndex);
        if (!isWhole && !mayForget(node, durableIndex)) {
          violate(`node ${node.id} has lost some of its first ${durableIndex} entries`);
        }
        if (!isWhole && isSame && (recovered.lostUpTo ?? 0) < durableIndex) {
          violate(`node ${node.id} has lost some of ${durableIndex} entries without detecting it`);
        }
        // An interrupted start may already have discarded the snapshots.
        const newest = before.snapshot?.lastIndex ?? Number.POSITIVE_INFINITY;
        const isForgotten = (recovered.lostUpTo ?? 0) >= newest;
        const isDiscarded = (recovered.discarded !== null || isForgotten) && isDamaged(node);
        if (isSame && !isDiscarded) checkSnapshots(node, recovered, before);
        if (recovered.lostUpTo !== null && !isDamaged(node)) {
          violate(`node ${node.id} reports data loss on an intact disk`);
        }
      },
    };
  },
};

const isAbout = (line: string, names: ReadonlySet<string>): boolean =>
  [...names].some((name) => line.includes(name));
