/** The nodes of the B+ tree in `key-index.ts`. */
import { assert } from "../../base/assert";
import { readLatin1 } from "../../base/bytes";
import type { ByteSlice } from "../../codec/byte-writer";
import type { Key } from "../../model/types";

/** Identifies a key for as long as any of its versions is retained. IDs start at 1. */
export type KeyId = number;

/** Returns the bytes of a key. They are valid until the next call. */
export type KeyReader = (id: KeyId) => ByteSlice;

export type IndexNode = Leaf | Branch;

/** What every node knows about the keys below it. */
abstract class Subtree {
  parent: Branch | null = null;
  /** The lowest key that belongs to this node. Keys from the next node's `low` on do not. */
  low = "";
  /** The number of keys that are not deleted. */
  liveCount = 0;
  /** No key was created or deleted after this revision. */
  changedAt = 0;

  /** Whether every key was already deleted at `revision`, and still is. */
  isDeletedSince(revision: number): boolean {
    return this.liveCount === 0 && this.changedAt <= revision;
  }
}

export class Branch extends Subtree {
  /** In key order, never empty. All have the same height. */
  readonly children: IndexNode[] = [];

  constructor(children: readonly IndexNode[]) {
    super();
    this.low = children[0]?.low ?? "";
    this.#adopt(children);
  }

  get size(): number {
    return this.children.length;
  }

  childAt(position: number): IndexNode {
    const child = this.children[position];
    assert(child !== undefined, "a position in a branch has a child");
    return child;
  }

  /** Returns the position of the child to which the key belongs. */
  positionOf(key: string): number {
    let low = 0;
    for (let high = this.children.length - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1;
      if (key < this.childAt(middle).low) high = middle - 1;
      else low = middle;
    }
    return low;
  }

  /** Moves the children from `position` on to a new branch. */
  split(position: number): Branch {
    const right = new Branch(this.children.splice(position));
    this.liveCount -= right.liveCount;
    return right;
  }

  /** Takes over the children of the next branch. */
  merge(right: IndexNode): void {
    assert(right instanceof Branch, "siblings have the same height");
    this.#adopt(right.children);
  }

  #adopt(children: readonly IndexNode[]): void {
    for (const child of children) {
      child.parent = this;
      this.children.push(child);
      this.liveCount += child.liveCount;
      this.changedAt = Math.max(this.changedAt, child.changedAt);
    }
  }
}

const HEAD_BYTES = 4;
/** Flipping this bit makes signed integers sort like their bytes. */
const SIGN_BIT = 1 << 31;

/**
 * A sorted array of key IDs. The keys themselves are stored only in their items. A leaf keeps their
 * common prefix and each key's head, which is the four bytes after the prefix. A search compares
 * heads, and reads a key only if its head is equal.
 */
export class Leaf extends Subtree {
  size = 0;
  #prefix = "";
  /** Two numbers per key: its head, and `id << 1 | isLive`. */
  readonly #entries: Int32Array;
  readonly #readKey: KeyReader;

  constructor(capacity: number, readKey: KeyReader) {
    super();
    this.#entries = new Int32Array(2 * capacity);
    this.#readKey = readKey;
  }

  idAt(position: number): KeyId {
    return (this.#entries[2 * position + 1] ?? 0) >>> 1;
  }
  isLiveAt(position: number): boolean {
    return ((this.#entries[2 * position + 1] ?? 0) & 1) === 1;
  }
  keyAt(position: number): Key {
    const { bytes, end, start } = this.#readKey(this.idAt(position));
    return readLatin1(bytes, start, end) as Key;
  }

  /** Returns the key's position. If it is missing, returns `~position` of the next higher key. */
  search(key: string): number {
    const prefix = this.#prefix;
    if (!key.startsWith(prefix)) return key < prefix ? ~0 : ~this.size;
    const head = headOfKey(key, prefix.length);
    let low = 0;
    for (let high = this.size - 1; low <= high; ) {
      const middle = (low + high) >>> 1;
      const other = this.#entries[2 * middle] ?? 0;
      let order = other < head ? -1 : 1;
      if (other === head) order = compareKey(this.#readKey(this.idAt(middle)), key, prefix.length);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle - 1;
    }
    return ~low;
  }

  /** Returns the number of keys that are lower than `key`. */
  rankOf(key: string): number {
    const position = this.search(key);
    return position < 0 ? ~position : position;
  }

  /** Inserts a key as deleted. The leaf must have space for it. */
  insert(position: number, key: Key, id: KeyId): void {
    const entries = this.#entries;
    if (position < this.size) entries.copyWithin(2 * position + 2, 2 * position, 2 * this.size);
    entries[2 * position] = headOfKey(key, this.#prefix.length);
    entries[2 * position + 1] = id << 1;
    this.size++;
    const isOutermost = position === 0 || position === this.size - 1;
    if (isOutermost && !key.startsWith(this.#prefix)) this.#updatePrefix();
  }

  /** Flips whether a key is live. The caller updates `liveCount`. */
  toggle(position: number): void {
    this.#entries[2 * position + 1] = (this.#entries[2 * position + 1] ?? 0) ^ 1;
  }

  /** Removes a key, which must be deleted. */
  remove(position: number): void {
    this.#entries.copyWithin(2 * position, 2 * position + 2, 2 * this.size);
    this.size--;
  }

  /** Moves the keys from `position` on to a new leaf. */
  split(position: number): Leaf {
    const right = new Leaf(this.#entries.length / 2, this.#readKey);
    right.#entries.set(this.#entries.subarray(2 * position, 2 * this.size));
    right.size = this.size - position;
    right.#prefix = this.#prefix;
    right.low = right.keyAt(0);
    right.changedAt = this.changedAt;
    right.liveCount = right.countLive(0, right.size);
    this.liveCount -= right.liveCount;
    this.size = position;
    this.#updatePrefix();
    right.#updatePrefix();
    return right;
  }

  /** Takes over the keys of the next leaf. */
  merge(right: IndexNode): void {
    assert(right instanceof Leaf, "siblings have the same height");
    const { size } = this;
    this.#entries.set(right.#entries.subarray(0, 2 * right.size), 2 * size);
    this.size += right.size;
    this.liveCount += right.liveCount;
    this.changedAt = Math.max(this.changedAt, right.changedAt);
    this.#updateHeads(size);
    if (this.size > 0) this.#updatePrefix();
  }

  /** Counts the live keys at the positions [from, to). */
  countLive(from: number, to: number): number {
    let count = 0;
    for (let position = from; position < to; position++) if (this.isLiveAt(position)) count++;
    return count;
  }

  /** The keys are sorted, so all of them share the common prefix of the first and the last. */
  #updatePrefix(): void {
    const first = this.keyAt(0);
    const { bytes, end, start } = this.#readKey(this.idAt(this.size - 1));
    let length = 0;
    while (start + length < end && bytes[start + length] === first.charCodeAt(length)) length++;
    const hasSameLength = length === this.#prefix.length;
    this.#prefix = readLatin1(bytes, start, start + length);
    if (!hasSameLength) this.#updateHeads(0);
  }

  #updateHeads(from: number): void {
    for (let position = from; position < this.size; position++) {
      const key = this.#readKey(this.idAt(position));
      this.#entries[2 * position] = headOfBytes(key, this.#prefix.length);
    }
  }
}

/** A short key is padded with zeros, so a lower key never has a higher head. */
function headOfKey(key: string, offset: number): number {
  let head = 0;
  for (let at = offset; at < offset + HEAD_BYTES; at++) {
    head = (head << 8) | (at < key.length ? key.charCodeAt(at) : 0);
  }
  return head ^ SIGN_BIT;
}

function headOfBytes({ bytes, end, start }: ByteSlice, offset: number): number {
  let head = 0;
  for (let at = start + offset; at < start + offset + HEAD_BYTES; at++) {
    head = (head << 8) | (at < end ? (bytes[at] ?? 0) : 0);
  }
  return head ^ SIGN_BIT;
}

/** Three-way comparison of a stored key with `key`. Their first `offset` bytes are equal. */
function compareKey({ bytes, end, start }: ByteSlice, key: string, offset: number): number {
  const shared = Math.min(end - start, key.length);
  for (let at = offset; at < shared; at++) {
    const difference = (bytes[start + at] ?? 0) - key.charCodeAt(at);
    if (difference !== 0) return difference;
  }
  return end - start - key.length;
}
