/**
 * The state at a retained revision, for a backup. Only keys have history, so leases and accounts
 * are the current ones. It has no history, cached results or sessions, which a restore discards.
 */
import type { Sliced } from "../../base/sliced";
import type { ByteWriter } from "../../codec/byte-writer";
import { type ClusterId, type LeaseId, NO_LEASE, type Revision, revision } from "../../model/types";
import type { StateHead } from "../ports";
import type { ItemFields } from "./item-bytes";
import { NO_SLOT } from "./item-memory";
import type { KeyId } from "./key-index";
import type { KeyVersions, Pin } from "./key-versions";
import type { KvState } from "./kv-state";
import { type Lease, writeLease } from "./leases";
import { computeDigest, HashSum, hashAccess, hashItem, hashLease } from "./state-hash";

export class PastView {
  readonly clusterId: ClusterId | null;
  readonly leases: readonly Lease[];
  readonly #leaseIds: ReadonlySet<LeaseId>;
  readonly #head: Omit<StateHead, "keyCount" | "stateHash">;
  readonly #versions: KeyVersions;
  readonly #pin: Pin;

  /** `at` must be retained. */
  constructor(state: KvState, at: Revision) {
    this.clusterId = state.clusterId;
    this.leases = state.leases.all();
    this.#leaseIds = new Set(this.leases.map(({ id }) => id));
    this.#head = {
      lastIndex: state.lastIndex,
      lastTerm: state.lastTerm,
      timeMs: state.lastTimeMs,
      revision: at,
      cachedResultCount: 0,
      level: state.level,
      compactedRevision: at,
      eventsFrom: revision(at + 1),
      eventCount: 0,
      access: state.access,
    };
    this.#versions = state.versions;
    this.#pin = state.versions.pin(at);
  }

  /** Reads all keys once, because the header needs their number and their hash. */
  *computeHead(): Sliced<StateHead> {
    const head = this.#head;
    const sum = new HashSum();
    let keyCount = 0;
    if (head.access.index > 0) sum.add(hashAccess(head.access));
    for (const lease of this.leases) {
      sum.add(hashLease(lease));
      yield 1;
    }
    for (const run of this.keys()) {
      for (const id of run) {
        const item = this.#open(id);
        if (item !== null) {
          sum.add(hashItem(item));
          keyCount++;
        }
        yield 1 + ((item?.byteLength ?? 0) >> 10);
      }
    }
    const { compactedRevision, eventsFrom, lastIndex: index, lastTerm: term, level } = head;
    const history = { level, compactedRevision, eventsFrom, events: 0 };
    const stateHash = computeDigest(sum, { revision: head.revision, index, term, history });
    return { ...head, keyCount, stateHash };
  }

  keys(): Iterable<readonly KeyId[]> {
    return this.#versions.runs();
  }

  readonly writeItem = (writer: ByteWriter, id: KeyId): void => {
    const item = this.#open(id);
    if (item !== null) writer.copy(item);
  };

  readonly writeLease = (writer: ByteWriter, lease: Lease): void => {
    writeLease(writer, lease, this.#head.level);
  };

  release(): void {
    this.#pin.release();
  }

  /** A key whose lease has ended since is left out, because nothing would ever delete it. */
  #open(id: KeyId): ItemFields | null {
    const slot = this.#versions.at(id, this.#head.revision);
    if (slot === NO_SLOT) return null;
    const item = this.#versions.open(slot);
    if (item.isTombstone) return null;
    return item.lease === NO_LEASE || this.#leaseIds.has(item.lease) ? item : null;
  }
}
