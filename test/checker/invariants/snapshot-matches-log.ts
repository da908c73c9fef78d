import { isSameSnapshot, type SnapshotInfo } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { SnapshotDamagedError } from "../../../src/store/ports";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { SNAPSHOT_MATCHES_LOG } from "../check-names";
import { configurationText } from "../models/fold";
import type { Invariant } from "./invariant";

/**
 * A snapshot equals the state of the committed log at its last index, including keys,
 * revisions, cached results and the configuration. Each file's durable image is checked as soon as
 * it is published.
 */
export const snapshotMatchesLog: Invariant = {
  name: SNAPSHOT_MATCHES_LOG,
  watch: ({ cluster, fold }, violate) => {
    const { idempotencyLimits } = cluster.recipe;
    const read = (node: SimulatedNode, info: SnapshotInfo) => {
      const { clusterId } = cluster.founding;
      const name = snapshotName(info);
      const file = node.disk.durableFile(name)?.durableCopy();
      if (!file) return violate(`node ${node.id} has no durable ${name}`);
      const makeProjection = () => new KvProjection(idempotencyLimits);
      const size = () => file.size;
      const source = { path: name, size, read: file.read.bind(file) };
      try {
        return loadSnapshot({ file: source, expected: { ...info, clusterId }, makeProjection });
      } catch (error) {
        if (!(error instanceof SnapshotDamagedError)) throw error;
        return violate(`node ${node.id}: ${error.message}`);
      }
    };
    const check = (node: SimulatedNode, info: SnapshotInfo) => {
      const { head, state } = read(node, info);
      const subject = `node ${node.id}'s snapshot of ${info.lastIndex}`;
      if (state.appliedIndex !== info.lastIndex || !fold.isTrue(state)) {
        violate(`${subject} differs from the state after replaying the log`);
      }
      const expected = fold
        .configurationsAt(info.lastIndex)
        .slice(-1)
        .map(configurationText)
        .join();
      const actual = configurationText(head.configuration);
      if (actual !== expected)
        violate(`${subject} holds the configuration ${actual}, not ${expected}`);
    };
    return {
      onChanged(node, { snapshot }, before) {
        if (snapshot === null || snapshot === before?.snapshot || node.process.isOver) return;
        const [newest] = node.running?.snapshots.published ?? [];
        if (!newest || !isSameSnapshot(newest, snapshot)) {
          return violate(`node ${node.id} refers to a missing snapshot at ${snapshot.lastIndex}`);
        }
        check(node, newest);
      },
    };
  },
};
