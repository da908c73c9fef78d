import { assert } from "../../base/assert";
import type { Key } from "../../model/types";
import { avalanche, rotate } from "./hash-128";

/** The number by which a key is known while any version of it is kept. From 1. */
export type KeyId = number;
/** Stands for no key. */
export const NO_KEY = 0;

/** Places at first; always a power of two. */
const PLACES_MIN = 16;
/** At most one place in so many is taken: a search then looks at one or two. */
const SPARSENESS = 2;
/**
 * Random in each process, because keys that were made to share one hash would make every search
 * among them slow. Two nodes hold the same state nevertheless: no answer depends on these places.
 */
const SEED = crypto.getRandomValues(new Int32Array(1))[0] ?? 0;
const C1 = 0xcc9e2d51;
const C2 = 0x1b873593;

/**
 * Finds a key's id by a hash table of plain numbers with linear probing.
 *
 * A `Map` would be one object that holds every key. A garbage collector that looks only at what
 * has changed would then look at all of them after every write, which at a million keys takes a
 * tenth of a second, several times a second. Numbers it does not look at.
 */
export class KeyIndex {
  /** By place: the key's hash, and its id; `NO_KEY` marks a free place. */
  #hashes = new Int32Array(PLACES_MIN);
  #ids = new Uint32Array(PLACES_MIN);
  #size = 0;
  /** Whether an id is the key's: only its items hold the key itself. */
  readonly #isOf: (id: KeyId, key: Key) => boolean;
  readonly #seed: number;

  constructor(isOf: (id: KeyId, key: Key) => boolean, seed = SEED) {
    this.#isOf = isOf;
    this.#seed = seed;
  }

  /** How many keys there are. */
  get size(): number {
    return this.#size;
  }

  /** `isSought`: whether an id is the one that is looked for at the key's places. */
  get(key: Key, isSought: (id: KeyId, key: Key) => boolean = this.#isOf): KeyId {
    const hash = hashOf(key, this.#seed);
    const mask = this.#ids.length - 1;
    for (let place = hash & mask; ; place = (place + 1) & mask) {
      const id = this.#ids[place] ?? NO_KEY;
      if (id === NO_KEY) return NO_KEY;
      if (this.#hashes[place] === hash && isSought(id, key)) return id;
    }
  }

  /** Adds a key that is not there. */
  add(key: Key, id: KeyId): void {
    if ((this.#size + 1) * SPARSENESS > this.#ids.length) this.#grow();
    this.#put(hashOf(key, this.#seed), id);
    this.#size++;
  }

  /** Removes a key that is there; its items may be gone already. */
  delete(key: Key, id: KeyId): void {
    const mask = this.#ids.length - 1;
    let gap = hashOf(key, this.#seed) & mask;
    while (this.#ids[gap] !== id) {
      assert(this.#ids[gap] !== NO_KEY, "a key that is removed is there");
      gap = (gap + 1) & mask;
    }
    // Backward-shift deletion: moves later entries of the probe chain into the gap.
    for (let place = (gap + 1) & mask; this.#ids[place] !== NO_KEY; place = (place + 1) & mask) {
      const first = (this.#hashes[place] ?? 0) & mask;
      const isBehindGap = ((place - first) & mask) >= ((place - gap) & mask);
      if (!isBehindGap) continue;
      this.#hashes[gap] = this.#hashes[place] ?? 0;
      this.#ids[gap] = this.#ids[place] ?? NO_KEY;
      gap = place;
    }
    this.#ids[gap] = NO_KEY;
    this.#size--;
  }

  #put(hash: number, id: KeyId): void {
    const mask = this.#ids.length - 1;
    let place = hash & mask;
    while (this.#ids[place] !== NO_KEY) place = (place + 1) & mask;
    this.#hashes[place] = hash;
    this.#ids[place] = id;
  }

  /** Hashes are kept, so that no key is read again. */
  #grow(): void {
    const hashes = this.#hashes;
    const ids = this.#ids;
    this.#hashes = new Int32Array(hashes.length * 2);
    this.#ids = new Uint32Array(ids.length * 2);
    for (let place = 0; place < ids.length; place++) {
      const id = ids[place] ?? NO_KEY;
      if (id !== NO_KEY) this.#put(hashes[place] ?? 0, id);
    }
  }
}

/** MurmurHash3 x86_32 (Austin Appleby, public domain) over the key's bytes, one a block. */
function hashOf(key: Key, seed: number): number {
  let hash = seed;
  for (let at = 0; at < key.length; at++) {
    hash ^= Math.imul(rotate(Math.imul(key.charCodeAt(at), C1), 15), C2);
    hash = (Math.imul(rotate(hash, 13), 5) + 0xe6546b64) | 0;
  }
  return avalanche(hash ^ key.length);
}
