/**
 * The state as it was at one moment, while the projection goes on. It is a pinned revision, so it
 * takes no longer for a large state. The remembered answers are a chain that changes at its ends
 * alone.
 */
import { assert } from "../../base/assert";
import type { ByteWriter } from "../../codec/byte-writer";
import { type ClusterId, type KeyValue, type Revision, revision } from "../../model/types";
import type { StateHead } from "../ports";
import { writeAnswer } from "./idempotency";
import type { ItemFields } from "./item-bytes";
import { NO_SLOT, type Slot } from "./item-memory";
import type { KeyId } from "./key-index";
import type { KeyVersions, Pin } from "./key-versions";
import type { KvState } from "./kv-state";
import { type Lease, writeLease } from "./leases";
import type { RememberedAnswer } from "./remembered-answer";
import {
  digestOf,
  HashSum,
  hashAccess,
  hashAnswer,
  hashItem,
  hashLease,
  type StateMarks,
} from "./state-hash";

/** What a part of the history is: the byte before it. */
/** A version without its change, kept because the next change replaced it. An item follows. */
export const KEPT_VERSION = 0;
/** A change, and the version that it made. An item follows. */
export const VERSION_EVENT = 1;
/** The change that made a key's present version. The key follows. */
export const KEY_EVENT = 2;

export class StateCut {
  /** What a snapshot says of the state. */
  readonly head: StateHead;
  /** See `KvState`. */
  readonly clusterId: ClusterId | null;
  readonly leases: readonly Lease[];
  readonly #versions: KeyVersions;
  readonly #pin: Pin;
  readonly #events: Iterable<Slot>;
  /** Of the oldest event. */
  readonly #firstRevision: Revision;
  /** What events of that revision made: others of it may have been freed already. */
  readonly #firstSlots = new Set<Slot>();
  readonly #answers: Iterable<RememberedAnswer>;
  readonly #marks: StateMarks;
  /** Of what was written. */
  readonly #written = new HashSum();
  #isReleased = false;

  constructor(state: KvState) {
    this.head = {
      lastIndex: state.lastIndex,
      lastTerm: state.lastTerm,
      timeMs: state.lastTimeMs,
      revision: state.currentRevision,
      stateHash: state.digest,
      keyCount: state.keyCount,
      answerCount: state.answers.size,
      level: state.level,
      compactedRevision: state.compactedRevision,
      eventsFrom: state.eventsFrom,
      eventCount: state.events.length,
      access: state.access,
    };
    if (state.access.index > 0) this.#written.add(hashAccess(state.access));
    this.clusterId = state.clusterId;
    this.leases = state.leases.all();
    this.#marks = state.marks;
    this.#versions = state.versions;
    this.#events = state.events.range();
    this.#answers = state.answers.cut();
    // The oldest event needs the version that it replaced, too.
    const { events, versions } = state;
    const oldest =
      events.length > 0 ? versions.revisionOf(events.at(events.first)) : this.head.revision;
    this.#firstRevision = oldest;
    for (let at = events.first; at < events.end; at++) {
      const slot = events.at(at);
      if (versions.revisionOf(slot) !== oldest) break;
      this.#firstSlots.add(slot);
    }
    this.#pin = versions.pin(revision(Math.max(0, oldest - 1)), this.head.revision);
  }

  /** The ids of all keys in order, and of some that the cut does not hold. */
  *keys(): Generator<readonly KeyId[], void> {
    for (const run of this.#versions.runs()) {
      assert(!this.#isReleased, "a cut is read before it is released");
      yield run;
    }
  }

  /** Writes a key's item as it was; nothing where there was none. */
  readonly writeItem = (writer: ByteWriter, id: KeyId): void => {
    const slot = this.#versions.at(id, this.head.revision);
    if (slot === NO_SLOT) return;
    const item = this.#versions.open(slot);
    if (!item.isTombstone) this.#copy(writer, item);
  };

  readonly writeAnswer = (writer: ByteWriter, answer: RememberedAnswer): void => {
    writeAnswer(writer, answer, this.head.level);
    this.#written.add(hashAnswer(answer));
  };

  readonly writeLease = (writer: ByteWriter, lease: Lease): void => {
    writeLease(writer, lease, this.head.level);
    this.#written.add(hashLease(lease));
  };

  /** Every change that is kept, from the oldest to the newest. */
  events(): Iterable<Slot> {
    return this.#events;
  }

  /** Writes a change: the key alone where `writeItem` writes its version. */
  readonly writeEvent = (writer: ByteWriter, slot: Slot): void => {
    const versions = this.#versions;
    const replaced = versions.before(slot);
    if (replaced !== NO_SLOT && !this.#hasEvent(replaced)) {
      const item = versions.open(replaced);
      if (!item.isTombstone) this.#copy(writer.u8(KEPT_VERSION), item);
    }
    const item = versions.open(slot);
    const newer = versions.after(slot);
    const isPresent = newer === NO_SLOT || versions.revisionOf(newer) > this.head.revision;
    if (isPresent && !item.isTombstone) {
      const { bytes, keyEnd: end, keyStart: start } = item;
      writer
        .u8(KEY_EVENT)
        .varint(end - start)
        .copy({ bytes, start, end });
    } else {
      this.#copy(writer.u8(VERSION_EVENT), item);
    }
  };

  #copy(writer: ByteWriter, item: ItemFields): void {
    writer.copy(item);
    this.#written.add(hashItem(item));
  }

  /**
   * Whether all that was written has the hash of the state: else a byte has changed in memory, and
   * the snapshot would be refused by whoever reads it.
   */
  get isWrittenTruly(): boolean {
    return digestOf(this.#written, this.#marks) === this.head.stateHash;
  }

  /** Whether the event that made a version is kept, too. */
  #hasEvent(slot: Slot): boolean {
    const made = this.#versions.revisionOf(slot);
    return made > this.#firstRevision || this.#firstSlots.has(slot);
  }

  /** In key order. To be read before the release. */
  *items(): Generator<KeyValue, void> {
    for (const run of this.keys()) {
      for (const id of run) {
        const slot = this.#versions.at(id, this.head.revision);
        if (slot === NO_SLOT) continue;
        const item = this.#versions.open(slot);
        if (!item.isTombstone) yield item.toKeyValue();
      }
    }
  }

  /** From the oldest to the newest. */
  answers(): Iterable<RememberedAnswer> {
    return this.#answers;
  }

  /** It is needed no longer. */
  release(): void {
    this.#isReleased = true;
    this.#pin.release();
  }
}
