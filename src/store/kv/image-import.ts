/**
 * Builds a state from a `StoreImage`, the form in which data moves between Balsa and etcd. It
 * replays the versions in the order of their revisions, and compacts the oldest ones whenever the
 * history exceeds its limit. The result depends on nothing but the image.
 */
import { isUtf8 } from "../../base/bytes";
import { AccessTable } from "../../model/access";
import { accessLevel } from "../../model/account";
import { IMPORT_LEVEL } from "../../model/levels";
import { LEASE_TTL_MS_MAX } from "../../model/limits";
import type { ImageVersion, StoreImage } from "../../model/store-image";
import { type Key, type LeaseId, logIndex, NO_LEASE, revision } from "../../model/types";
import { IDEMPOTENCY_LIMITS } from "./idempotency";
import { KvState } from "./kv-state";

/** etcd may hold far more history than fits in memory. This is the default of `--history-bytes`. */
const HISTORY_BYTES_MAX = 256 * 1024 * 1024;
const VERSIONS_PER_STEP = 4096;

/** Pauses now and then, so that the caller can report progress. */
export function* importImage(
  image: StoreImage,
  warn: (message: string) => void,
  historyBytesMax = HISTORY_BYTES_MAX,
): Generator<void, KvState> {
  for (const note of image.notes ?? []) warn(note);
  const state = createStateWithoutKeys(image);
  const missingLeases = new Set<LeaseId>();
  let count = 0;
  for (const changes of groupByRevision(image.versions())) {
    for (const change of changes) {
      addVersion(state, change);
      const { lease } = change;
      if (lease !== NO_LEASE && state.leases.get(lease) === undefined) missingLeases.add(lease);
      if (++count % VERSIONS_PER_STEP === 0) yield;
    }
    const excess = state.historyBytes - historyBytesMax;
    if (excess > 0) state.compact(state.revisionThatFrees(excess, Infinity));
    while (state.hasHistoryToFree) state.freeCompacted(0, true);
  }
  if (state.compactedRevision > image.compactedRevision) {
    warn(`only the newest ${historyBytesMax / 2 ** 20} MiB of the history are imported`);
  }
  for (const id of missingLeases) {
    if (state.leases.keysOf(id).size === 0) continue;
    grant(state, id, LEASE_TTL_MS_MAX);
    warn(`lease ${id.toString(16)} is missing, so its keys do not expire until you revoke it`);
  }
  return state;
}

function createStateWithoutKeys(image: StoreImage): KvState {
  const state = new KvState(IDEMPOTENCY_LIMITS);
  state.raiseLevel(Math.max(IMPORT_LEVEL, accessLevel(image.access)));
  state.lastTimeMs = image.timeMs ?? 0;
  state.currentRevision = image.compactedRevision;
  // etcd may have dropped the deletions of the compacted revision, so a watch cannot start there.
  state.beginHistory();
  const { accounts, isEnabled, roles = [] } = image.access;
  if (isEnabled || accounts.length + roles.length > 0)
    state.setAccess(new AccessTable(logIndex(1), image.access));
  for (const { id, ttlMs } of image.leases) grant(state, id, ttlMs);
  return state;
}

function grant(state: KvState, id: LeaseId, ttlMs: number): void {
  state.setLease({ id, ttlMs, deadlineMs: state.lastTimeMs + ttlMs, owner: null });
}

/** etcd can change a key twice in one revision, and Balsa cannot. The last change counts. */
function* groupByRevision(versions: Iterable<ImageVersion>): Generator<Iterable<ImageVersion>> {
  const changes = new Map<Key, ImageVersion>();
  let current = revision(0);
  for (const version of versions) {
    if (version.modRevision !== current) {
      yield changes.values();
      changes.clear();
      current = version.modRevision;
    }
    changes.set(version.key, version);
  }
  yield changes.values();
}

function addVersion(state: KvState, change: ImageVersion): void {
  const { key, modRevision, value: bytes } = change;
  const id = state.versions.idOf(key);
  if (modRevision > state.currentRevision) state.currentRevision = modRevision;
  if (bytes !== null) {
    const kind = isUtf8(bytes) ? "text" : "bytes";
    state.put(id, { ...change, value: { kind, bytes, start: 0, end: bytes.length } });
  } else if (state.currentVersion(id) !== null) state.remove(id, key, modRevision);
}
