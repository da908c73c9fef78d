import { assert } from "../../base/assert";
import type { Key } from "../../model/types";
import { avalanche, rotate } from "./hash-128";

/** Identifies a key for as long as any of its versions is retained. IDs start at 1. */
export type KeyId = number;
export const NO_KEY = 0;

/** The initial number of buckets. The capacity is always a power of two. */
const BUCKETS_MIN = 16;
/** The inverse of the maximum load factor. A lookup then probes one or two buckets. */
const BUCKETS_PER_KEY = 2;
/**
 * A random seed per process defends against hash flooding. No result depends on the bucket order,
 * so the replicated state stays deterministic.
 */
const SEED = crypto.getRandomValues(new Int32Array(1))[0] ?? 0;
const C1 = 0xcc9e2d51;
const C2 = 0x1b873593;

/**
 * Maps keys to IDs with a hash table in typed arrays, using linear probing.
 *
 * A `Map` would be a single object that references every key, and the garbage collector would
 * rescan it after writes. With a million keys that takes 100 ms, several times a second. Typed
 * arrays are not scanned.
 */
export class KeyIndex {
  /** The hash and key ID in each bucket. `NO_KEY` marks a free bucket. */
  #hashes = new Int32Array(BUCKETS_MIN);
  #ids = new Uint32Array(BUCKETS_MIN);
  #size = 0;
  /** Checks whether an ID belongs to a key. The index does not store the keys themselves. */
  readonly #hasKey: (id: KeyId, key: Key) => boolean;
  readonly #seed: number;

  constructor(hasKey: (id: KeyId, key: Key) => boolean, seed = SEED) {
    this.#hasKey = hasKey;
    this.#seed = seed;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns the first ID with the key's hash that `matches`, or `NO_KEY`. */
  get(key: Key, matches: (id: KeyId, key: Key) => boolean = this.#hasKey): KeyId {
    const hash = hashKey(key, this.#seed);
    const mask = this.#ids.length - 1;
    for (let bucket = hash & mask; ; bucket = (bucket + 1) & mask) {
      const id = this.#ids[bucket] ?? NO_KEY;
      if (id === NO_KEY) return NO_KEY;
      if (this.#hashes[bucket] === hash && matches(id, key)) return id;
    }
  }

  /** Adds a key, which must not be in the index. */
  add(key: Key, id: KeyId): void {
    if ((this.#size + 1) * BUCKETS_PER_KEY > this.#ids.length) this.#grow();
    this.#put(hashKey(key, this.#seed), id);
    this.#size++;
  }

  /** Removes a key, which must be in the index. Its items may already be freed. */
  delete(key: Key, id: KeyId): void {
    const mask = this.#ids.length - 1;
    let gap = hashKey(key, this.#seed) & mask;
    while (this.#ids[gap] !== id) {
      assert(this.#ids[gap] !== NO_KEY, "a deleted key is in the index");
      gap = (gap + 1) & mask;
    }
    // Backward-shift deletion: moves later entries of the probe chain into the gap.
    for (
      let bucket = (gap + 1) & mask;
      this.#ids[bucket] !== NO_KEY;
      bucket = (bucket + 1) & mask
    ) {
      const first = (this.#hashes[bucket] ?? 0) & mask;
      const canMove = ((bucket - first) & mask) >= ((bucket - gap) & mask);
      if (!canMove) continue;
      this.#hashes[gap] = this.#hashes[bucket] ?? 0;
      this.#ids[gap] = this.#ids[bucket] ?? NO_KEY;
      gap = bucket;
    }
    this.#ids[gap] = NO_KEY;
    this.#size--;
  }

  #put(hash: number, id: KeyId): void {
    const mask = this.#ids.length - 1;
    let bucket = hash & mask;
    while (this.#ids[bucket] !== NO_KEY) bucket = (bucket + 1) & mask;
    this.#hashes[bucket] = hash;
    this.#ids[bucket] = id;
  }

  /** Doubles the table, using the stored hashes instead of rehashing the keys. */
  #grow(): void {
    const hashes = this.#hashes;
    const ids = this.#ids;
    this.#hashes = new Int32Array(hashes.length * 2);
    this.#ids = new Uint32Array(ids.length * 2);
    for (let bucket = 0; bucket < ids.length; bucket++) {
      const id = ids[bucket] ?? NO_KEY;
      if (id !== NO_KEY) this.#put(hashes[bucket] ?? 0, id);
    }
  }
}

/** MurmurHash3 x86_32 (Austin Appleby, public domain), with one byte of the key per block. */
function hashKey(key: Key, seed: number): number {
  let hash = seed;
  for (let at = 0; at < key.length; at++) {
    hash ^= Math.imul(rotate(Math.imul(key.charCodeAt(at), C1), 15), C2);
    hash = (Math.imul(rotate(hash, 13), 5) + 0xe6546b64) | 0;
  }
  return avalanche(hash ^ key.length);
}
