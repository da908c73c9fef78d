import type { StoredFile } from "../../../src/simulation/disk/stored-file";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { defaultStoreLimits } from "../../../src/store/limits";
import { BATCH_HEADER_BYTES } from "../../../src/store/log/segment-format";
import { POSTPONE_AFTER_MS, POSTPONED_SIZE_FACTOR } from "../../../src/store/log/segmented-log";
import { SEGMENT_POSTPONED } from "../check-names";
import type { Invariant } from "./invariant";
import { isSegment } from "./stored-log";

interface Sync {
  readonly file: StoredFile;
  /** The writes of the file that it covers. */
  readonly written: number;
  readonly startedMs: number;
}

/**
 * Blocking syncs take no virtual time, so no liveness check notices them. This checks their cause:
 * an append during a stalled sync creates no segment, unless the disk or the last segment is full.
 */
export const postponedSegments: Invariant = {
  name: SEGMENT_POSTPONED,
  watch: ({ cluster }, violate) => {
    const { segmentBytesMax } = { ...defaultStoreLimits, ...cluster.recipe.storeLimits };
    const lastSyncs = new Map<SimulatedNode, Sync>();
    /** The nodes whose latest append must go to the last segment. */
    const stalled = new Set<SimulatedNode>();
    return {
      onEnded(node) {
        lastSyncs.delete(node);
        stalled.delete(node);
      },
      onAppended(node, entries) {
        stalled.delete(node);
        const sync = lastSyncs.get(node);
        if (!sync || !node.running || sync.file.settled >= sync.written) return;
        if (node.running.clock.nowMs() - sync.startedMs <= POSTPONE_AFTER_MS) return;
        const bytes = entries.reduce((sum, { record }) => sum + record.length, BATCH_HEADER_BYTES);
        if (sync.file.size + bytes <= POSTPONED_SIZE_FACTOR * segmentBytesMax) stalled.add(node);
      },
      onDiskOperation(node, { kind, name }) {
        const { disk, running } = node;
        if (!running || !isSegment(name)) return;
        if (kind === "sync" && disk.has(name)) {
          const file = disk.file(name);
          lastSyncs.set(node, { file, written: file.written, startedMs: running.clock.nowMs() });
        } else if (kind === "create" && stalled.has(node) && running.log.hasFreeSpace) {
          violate(`node ${node.id} creates ${name} while a sync of its log is stalled`);
        }
      },
    };
  },
};
