import { diskId, indexPlus } from "../../../src/model/types";
import type { SimulatedDisk } from "../../../src/simulation/disk/disk";
import type { DiskOperation } from "../../../src/simulation/disk/disk-faults";
import { NO_NODE } from "../../../src/simulation/network/network";
import { LogTracker } from "../../../src/simulation/node/log-tracker";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { IDENTITY_FILE } from "../../../src/store/directory/identity";
import { openStore } from "../../../src/store/directory/open-store";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { DURABLE_IMAGE } from "../check-names";
import type { Invariant } from "./invariant";

/** Recovery is slow, so only a sample of operations is checked. */
const CHECK_CHANCE = 0.02;
/** Operations that change the set of files, around which a crash is most dangerous. */
const turns: ReadonlySet<DiskOperation["kind"]> = new Set([
  "create",
  "rename",
  "remove",
  "syncDirectory",
]);

/**
 * After a power loss at any moment, the durable image recovers without errors to a snapshot
 * and a contiguous log that contain every durable entry.
 */
export const durableImage: Invariant = {
  name: DURABLE_IMAGE,
  watch: (world, violate) => {
    const { cluster, exemptions, fold, globalState, isDamaged, mustCatchUp, rottenOf } = world;
    const random = cluster.random.fork("durable images");
    const check = (node: SimulatedNode, image: SimulatedDisk) => {
      const { recovered, store, projection } = start(node, image);
      const { baseIndex, lastIndex } = store;
      const first = indexPlus(baseIndex, 1);
      const entries = lastIndex > baseIndex ? store.read(first, lastIndex, ALL) : [];
      const witness = new LogTracker(image, entries, recovered.base, (index) =>
        globalState.committedChain(index),
      );
      const { durableIndex } = node.witness;
      if (witness.chainAt(durableIndex) !== node.witness.chainAt(durableIndex)) {
        violate(`node ${node.id} would lose some of its first ${durableIndex} entries`);
      }
      const [damaged] = recovered.damagedSnapshots;
      if (damaged) violate(`node ${node.id} would find a snapshot damaged: ${damaged}`);
      if (!fold.isTrue(projection)) violate(`node ${node.id} would recover a wrong state`);
    };
    const start = (node: SimulatedNode, image: SimulatedDisk) => {
      const { clusterId, founders } = cluster.founding;
      const { idempotencyLimits, storeLimits } = cluster.recipe;
      try {
        return openStore(image.mount({ setTimeout: () => null }), {
          nodeId: node.id,
          // A founder is opened before the simulator learns which cluster it has founded.
          clusterId: node.naming && !node.running && image.has(IDENTITY_FILE) ? null : clusterId,
          founders,
          generateDiskId: () => diskId("image"),
          onDurable: () => {},
          onFatal: (error) => violate(`node ${node.id} could not start: ${error}`),
          limits: storeLimits,
          makeProjection: () => new KvProjection(idempotencyLimits),
        });
      } catch (error) {
        return violate(`node ${node.id} could not restart: ${error}`);
      }
    };
    return {
      onDiskOperation(node, { kind }) {
        if (!turns.has(kind) || !random.chance(CHECK_CHANCE)) return;
        if (node.id === NO_NODE) return;
        const isCorrupted =
          (isDamaged(node) && !mustCatchUp(node)) ||
          [...rottenOf(node, "a power loss")].some((name) => node.disk.durableFile(name));
        if (exemptions.applies("damagedImage", isCorrupted)) return;
        if (world.mayForget(node, node.witness.durableIndex)) return;
        check(node, node.disk.durableCopy());
      },
    };
  },
};

const ALL = Number.POSITIVE_INFINITY;
