/**
 * What a projection holds: all of it is replicated state, and only committed commands change it,
 * through `KvProjection` and the folds of transactions and leases.
 */
import { assert } from "../../base/assert";
import { type AccessTable, NO_ACCESS } from "../../model/access";
import { HISTORY_LEVEL } from "../../model/levels";
import {
  type ClusterId,
  type Key,
  logIndex,
  NO_LEASE,
  type Revision,
  revision,
  term,
} from "../../model/types";
import { EventQueue } from "./event-queue";
import { type IdempotencyLimits, IdempotencyTable } from "./idempotency";
import type { ItemFields, NewItem } from "./item-bytes";
import { NO_SLOT, type Slot } from "./item-memory";
import { type KeyId, NO_KEY } from "./key-index";
import { KeyVersions } from "./key-versions";
import { type Lease, LeaseTable } from "./leases";
import type { RememberedAnswer } from "./remembered-answer";
import { digestOf, StateHash, type StateMarks } from "./state-hash";

/** What a version takes in memory beside its key and value, for the bound of the history. */
const VERSION_BYTES = 40;
/** Bounds of what one entry frees. */
const EVENTS_FREED_MIN = 64;
const EVENTS_FREED_MAX = 10_000;

export class KvState {
  readonly versions = new KeyVersions();
  /** Every version that is kept, in the order in which they were made; empty at level 0. */
  readonly events = new EventQueue();
  answers: IdempotencyTable;
  readonly leases = new LeaseTable();
  /** Who may do what. */
  access: AccessTable = NO_ACCESS;
  readonly hash = new StateHash();
  /** How many keys there are. */
  keyCount = 0;
  /** Of all keys and their present values. Units: bytes. */
  byteLength = 0;
  /** Of the versions that are kept beside the present ones. Units: bytes. */
  historyBytes = 0;
  /** What commands there may be: raised once every member can apply more. */
  level = 0;
  /** null as long as only the node's identity has the ID. Only a restore changes it. */
  clusterId: ClusterId | null = null;
  /** The store's own count of effective commands. */
  currentRevision = revision(0);
  /** The oldest revision that can be read. */
  compactedRevision = revision(0);
  /** The oldest revision whose changes are all kept. */
  eventsFrom = revision(1);
  /** Of the last applied entry: index, term and leader time. */
  lastIndex = logIndex(0);
  lastTerm = term(0);
  lastTimeMs = 0;

  constructor(limits: IdempotencyLimits) {
    this.answers = new IdempotencyTable(limits);
  }

  /** Of everything above; equal on all nodes that have applied the same entry. */
  get digest(): string {
    return digestOf(this.hash.sum, this.marks);
  }

  /** What a digest covers beside keys and answers. */
  get marks(): StateMarks {
    const { compactedRevision, eventsFrom, level } = this;
    return {
      revision: this.currentRevision,
      index: this.lastIndex,
      term: this.lastTerm,
      history:
        level < HISTORY_LEVEL
          ? null
          : { level, compactedRevision, eventsFrom, events: this.events.length },
    };
  }

  /** The key's present version; null where it is absent. */
  present(id: KeyId): ItemFields | null {
    if (id === NO_KEY) return null;
    const item = this.versions.open(this.versions.newest(id));
    return item.isTombstone ? null : item;
  }

  /** Adds a key's next version. `replaced` is the present one, as it was opened last. */
  put(id: KeyId, item: NewItem, replaced: ItemFields | null = this.present(id)): void {
    const { versions } = this;
    if (replaced !== null) {
      if (replaced.lease !== NO_LEASE) this.leases.detach(replaced.lease, id);
      this.byteLength -= replaced.byteLength;
      this.historyBytes += replaced.byteLength + VERSION_BYTES;
      this.keyCount--;
    }
    const slot = versions.add(id, item);
    if (item.lease !== NO_LEASE) this.leases.attach(item.lease, id || versions.idOf(item.key));
    const added = versions.open(slot);
    this.hash.addItem(added, slot);
    if (added.isTombstone) {
      this.historyBytes += added.byteLength + VERSION_BYTES;
    } else {
      this.byteLength += added.byteLength;
      this.keyCount++;
    }
    // At level 0 nothing is kept but the present.
    if (this.level < HISTORY_LEVEL) this.#forgetBefore(slot);
    else this.events.push(slot);
  }

  /** Deletes a key that is there. */
  remove(id: KeyId, key: Key, at: Revision): void {
    const marks = { createRevision: at, modRevision: at, version: 0, lease: NO_LEASE };
    this.put(id, { key, value: null, ...marks });
  }

  /** Takes a key's present version as it was written elsewhere; the key is not in order yet. */
  take(key: Key, item: ItemFields): KeyId {
    const id = this.versions.take(key, item);
    const slot = this.versions.newest(id);
    const taken = this.versions.open(slot);
    this.hash.addItem(taken, slot);
    this.byteLength += taken.byteLength;
    this.keyCount++;
    if (taken.lease !== NO_LEASE) this.leases.attach(taken.lease, id);
    return id;
  }

  /**
   * Takes a version that is no key's present one, as it was written elsewhere: behind all older
   * ones of its key. `isEvent`: its change is kept, too.
   */
  takeVersion(item: ItemFields, isEvent: boolean): void {
    const slot = this.versions.takeOlder(item);
    const taken = this.versions.open(slot);
    this.hash.addItem(taken, slot);
    this.historyBytes += taken.byteLength + VERSION_BYTES;
    if (isEvent) this.events.push(slot);
  }

  /** Takes the change that made a key's present version; false where there is none. */
  addPresentEvent(key: Key): boolean {
    const id = this.versions.idOf(key);
    if (this.present(id) === null) return false;
    this.events.push(this.versions.newest(id));
    return true;
  }

  raiseLevel(level: number): void {
    if (level <= this.level) return;
    assert(level >= HISTORY_LEVEL, "the log was written by a release, so it has no level 1 to 3");
    if (this.level < HISTORY_LEVEL) this.beginHistory();
    this.level = level;
  }

  /** No revision before the present one can be read, and no change before the next. */
  beginHistory(): void {
    this.compactedRevision = this.currentRevision;
    this.eventsFrom = revision(this.currentRevision + 1);
  }

  /** Everything before `at` may be forgotten; `collectBehind` does it. */
  compact(at: Revision): void {
    this.compactedRevision = at;
    if (at > this.eventsFrom) this.eventsFrom = at;
  }

  /** Where history must begin for so many bytes to be free, if `eventsMax` changes are enough. */
  revisionThatFrees(bytes: number, eventsMax: number): Revision {
    const { events, versions } = this;
    const end = Math.min(events.end, events.first + eventsMax);
    let left = bytes;
    let oldest = this.compactedRevision;
    for (let at = events.first; at < end && left > 0; at++) {
      const slot = events.at(at);
      const replaced = versions.before(slot);
      if (replaced !== NO_SLOT) left -= versions.open(replaced).byteLength + VERSION_BYTES;
      if (versions.open(slot).isTombstone) left -= versions.open(slot).byteLength + VERSION_BYTES;
      oldest = revision(Math.max(oldest, versions.revisionOf(slot) + 1));
    }
    return revision(Math.min(oldest, this.currentRevision));
  }

  /** Whether there are events that `collectBehind` has still to free. */
  get isCollecting(): boolean {
    const { end, first } = this.events;
    return end > first && this.versions.revisionOf(this.events.at(first)) < this.eventsFrom;
  }

  /**
   * Frees what only reads before the compacted revision could see. An entry frees some events, and
   * two for each that it `added`, so that the history shrinks, but never so many that it takes
   * long; a compaction frees as many as that.
   */
  collectBehind(added: number, isCompaction: boolean): void {
    const { events } = this;
    const count = isCompaction ? EVENTS_FREED_MAX : EVENTS_FREED_MIN + 2 * added;
    for (let left = Math.min(count, EVENTS_FREED_MAX); left > 0 && this.isCollecting; left--) {
      const slot = events.at(events.first);
      events.shift();
      this.#forgetBefore(slot);
    }
  }

  /** Adds a lease, or changes the one with its number. */
  setLease(lease: Lease): void {
    const before = this.leases.get(lease.id);
    if (before !== undefined) this.hash.removeLease(before);
    this.leases.set(lease);
    this.hash.addLease(lease);
  }

  /** Its keys must have been deleted. */
  endLease(lease: Lease): void {
    this.leases.delete(lease.id);
    this.hash.removeLease(lease);
  }

  setAccess(access: AccessTable): void {
    this.hash.replaceAccess(this.access, access);
    this.access = access;
  }

  /** Remembers the answer to a key that is not remembered yet. */
  remember(answer: RememberedAnswer): void {
    this.answers.add(answer);
    this.hash.addAnswer(answer);
  }

  forgetAnswers(): void {
    for (const answer of this.answers.cut()) this.hash.removeAnswer(answer);
    this.answers = new IdempotencyTable(this.answers.limits);
  }

  /** Frees what only reads before the change that made a version could see. */
  #forgetBefore(slot: Slot): void {
    const { versions } = this;
    const replaced = versions.before(slot);
    if (replaced !== NO_SLOT && !versions.isFreed(replaced)) this.#free(replaced);
    if (versions.open(slot).isTombstone) this.#free(slot);
  }

  #free(slot: Slot): void {
    const item = this.versions.open(slot);
    this.hash.addItem(item, slot, -1);
    this.historyBytes -= item.byteLength + VERSION_BYTES;
    this.versions.free(slot);
  }
}
