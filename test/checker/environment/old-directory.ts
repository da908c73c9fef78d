/** The data directory of a founder whose cluster has run for years, and now holds no keys. */
import { diskId, incarnation, logIndex, membersOf, revision, term } from "../../../src/model/types";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { replaceFile } from "../../../src/store/directory/data-files";
import { HardStateFile } from "../../../src/store/directory/hard-state";
import { writeIdentity } from "../../../src/store/directory/identity";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { KvState } from "../../../src/store/kv/kv-state";
import { Segment } from "../../../src/store/log/segment";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { encodeSnapshot } from "../../../src/store/snapshots/snapshot-format";

/** The numbers that a cluster and its directories have reached. */
export interface Age {
  readonly index: number;
  readonly revision: number;
  readonly term: number;
  /** The cluster time. */
  readonly timeMs: number;
  readonly segment: number;
  readonly batch: number;
  readonly hardStateSequence: number;
  readonly incarnation: number;
}

/** The replicated state from which a run and its models start. It has no keys. */
export interface Origin extends Pick<Age, "index" | "revision" | "term" | "timeMs"> {
  readonly level: number;
}

export const NEW_CLUSTER: Origin = { index: 0, revision: 0, term: 0, timeMs: 0, level: 0 };

export function stateAt(origin: Origin, limits = IDEMPOTENCY_LIMITS): KvState {
  const state = new KvState(limits);
  state.lastIndex = logIndex(origin.index);
  state.lastTerm = term(origin.term);
  state.lastTimeMs = origin.timeMs;
  state.currentRevision = revision(origin.revision);
  state.raiseLevel(origin.level);
  return state;
}

export function projectionOf(state: KvState): KvProjection {
  const projection = new KvProjection(state.cachedResults.limits);
  projection.restore(state);
  return projection;
}

/** Gives a founder that has never started a snapshot of `state`, and an empty log after it. */
export function writeOldDirectory(
  { random, recipe: { clusterId, founders } }: SimulatedCluster,
  node: SimulatedNode,
  age: Age,
  state: KvState,
): void {
  // The node's own disk would report these operations to the invariants.
  const disk = new SimulatedDisk();
  const files = disk.mount({ setTimeout: () => null });
  const view = projectionOf(state).openView();
  const configuration = { index: logIndex(0), configuration: founders };
  replaceFile(files, snapshotName(view.head), encodeSnapshot(view, { clusterId, configuration }));
  const head = { previousBatch: age.batch, previousIndex: state.lastIndex, isReset: true };
  Segment.create(files, { sequence: age.segment, head, bytes: 0, spare: null }).close();
  HardStateFile.create(files, {
    sequence: age.hardStateSequence,
    hardState: { term: state.lastTerm, votedFor: null },
    incarnation: incarnation(age.incarnation),
    mark: { batch: age.batch, index: state.lastIndex },
    lostUpTo: null,
  });
  const address = membersOf(founders).find(({ id }) => id === node.host)?.peerAddress ?? null;
  writeIdentity(files, {
    nodeId: node.host,
    clusterId,
    // Disk IDs seed the election timers, so they vary with the seed.
    diskId: diskId(`old-disk-${random.fork(`old disk ${node.host}`).word()}-${node.host}`),
    founders,
    restoredFrom: null,
    listen: address,
    configured: address,
  });
  node.disk.rollBackTo(disk.durableCopy());
}
