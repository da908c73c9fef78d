/**
 * Presents the state as a `StoreImage`, the form in which data moves between Balsa and etcd.
 *
 * An image lists versions in the order of their revisions: first those that were current when the
 * retained history begins, and then every change since. The export pins the retained revisions
 * instead of copying keys, and holds a few numbers for each key that is older than the history.
 */
import { type Sliced, sortInSlices } from "../../base/sliced";
import { textOfKey } from "../../model/key";
import { HISTORY_LEVEL } from "../../model/levels";
import type { ImageVersion, PinnedImage } from "../../model/store-image";
import { type LeaseId, leaseId, NO_LEASE, revision } from "../../model/types";
import { ChangeReader } from "./change-reader";
import { type ItemFields, NO_DEADLINE } from "./item-bytes";
import { NO_SLOT, type Slot } from "./item-memory";
import type { KvState } from "./kv-state";
import type { Lease } from "./leases";
import { sortSlots } from "./sort-slots";

/** The first ID of the leases that stand in for the TTLs of keys. */
const FIRST_TTL_LEASE = 0x7ba1_5a00_0000_0000n;

/** Captures the state in its first step. `nowMs` is the cluster time. */
export function* exportImage(state: KvState, nowMs: number): Sliced<PinnedImage> {
  const { access, currentRevision, lastTimeMs, level, versions } = state;
  const hasHistory = level >= HISTORY_LEVEL;
  const compactedRevision = hasHistory ? state.compactedRevision : currentRevision;
  const beforeHistory = hasHistory ? revision(state.eventsFrom - 1) : currentRevision;
  const pin = versions.pin(beforeHistory, currentRevision);
  const events = state.events.range(
    new ChangeReader(() => state).find(revision(beforeHistory + 1)),
  );
  const granted = state.leases.all();
  const ttlLeases = new TtlLeases(Math.max(nowMs, lastTimeMs));
  for (const lease of granted) yield ttlLeases.addGranted(lease);
  const losses = new KeyLosses();

  const initialVersions: Slot[] = [];
  for (const run of versions.runs()) {
    for (const id of run) {
      const initial = versions.at(id, beforeHistory);
      const current = versions.at(id, currentRevision);
      if (initial !== NO_SLOT && !versions.open(initial).isTombstone) initialVersions.push(initial);
      if (current === NO_SLOT) continue;
      const item = versions.open(current);
      if (!item.isTombstone) losses.count(item, ttlLeases.resolve(item));
    }
    yield run.length;
  }
  const sorted = yield* sortSlots(
    versions,
    initialVersions,
    { sortBy: "mod", isDescending: false },
    Infinity,
  );
  const leases = yield* sortInSlices([...granted, ...ttlLeases.all()], (a, b) =>
    a.id < b.id ? -1 : 1,
  );

  const readVersion = (slot: Slot): ImageVersion => {
    const newer = versions.after(slot);
    const isCurrent = newer === NO_SLOT || versions.revisionOf(newer) > currentRevision;
    const item = versions.open(slot);
    const { createRevision, modRevision, version } = item;
    const value = item.isTombstone ? null : item.bytes.subarray(item.valueStart, item.valueEnd);
    const lease = isCurrent ? ttlLeases.resolve(item) : item.lease;
    return { key: item.key(), value, createRevision, modRevision, version, lease };
  };
  return {
    revision: currentRevision,
    compactedRevision,
    leases,
    access: access.access,
    timeMs: lastTimeMs,
    notes: losses.describe(),
    *versions() {
      for (const slot of sorted) yield readVersion(slot);
      for (const slot of events) yield readVersion(slot);
    },
    release: pin.release,
  };
}

/** An image has no TTLs of keys. Keys that expire in the same second share a lease instead. */
class TtlLeases {
  readonly #idsByTtlMs = new Map<number, LeaseId>();
  readonly #grantedTtlsMs = new Map<LeaseId, number>();
  #nextId = FIRST_TTL_LEASE;

  constructor(private readonly nowMs: number) {}

  /** Returns its cost in the units of `Sliced`. */
  addGranted({ id, ttlMs }: Lease): number {
    this.#grantedTtlsMs.set(id, ttlMs);
    return 1;
  }

  /** A key with both a TTL and a lease keeps the one that would end first without renewals. */
  resolve({ deadlineMs, lease }: ItemFields): LeaseId {
    if (deadlineMs === NO_DEADLINE) return lease;
    const ttlMs = 1000 * Math.max(1, Math.ceil((deadlineMs - this.nowMs) / 1000));
    if (ttlMs > (this.#grantedTtlsMs.get(lease) ?? Infinity)) return lease;
    let id = this.#idsByTtlMs.get(ttlMs);
    while (id === undefined || this.#grantedTtlsMs.has(id)) id = leaseId(this.#nextId++);
    this.#idsByTtlMs.set(ttlMs, id);
    return id;
  }

  all() {
    return Array.from(this.#idsByTtlMs, ([ttlMs, id]) => ({ id, ttlMs }));
  }
}

const LOSSES = {
  ttl: "keys with both a TTL and a lease that keep only the lease",
  lease: "keys with both a TTL and a lease that keep only the TTL",
  type: "JSON values and counters that become text",
} as const;
const EXAMPLES_MAX = 10;
const EXAMPLE_LENGTH_MAX = 80;

/** Counts the keys that lose something in an image, and names the first ones. */
class KeyLosses {
  readonly #found = new Map<keyof typeof LOSSES, { count: number; examples: string[] }>();

  count(item: ItemFields, exportedLease: LeaseId): void {
    if (item.kind === "json") this.#add("type", item);
    if (item.lease === NO_LEASE || item.deadlineMs === NO_DEADLINE) return;
    this.#add(exportedLease === item.lease ? "ttl" : "lease", item);
  }

  describe(): readonly string[] {
    return Array.from(this.#found, ([loss, { count, examples }]) => {
      const more = count > examples.length ? ` and ${count - examples.length} more` : "";
      return `${LOSSES[loss]}: ${examples.join(", ")}${more}`;
    });
  }

  #add(loss: keyof typeof LOSSES, item: ItemFields): void {
    const found = this.#found.getOrInsert(loss, { count: 0, examples: [] });
    if (++found.count > EXAMPLES_MAX) return;
    const key = item.key();
    found.examples.push(JSON.stringify((textOfKey(key) ?? key).slice(0, EXAMPLE_LENGTH_MAX)));
  }
}
