/**
 * An arena that stores encoded items in large chunks. As a JavaScript object, an item would take
 * about 500 bytes of heap that the garbage collector scans repeatedly. Snapshots also copy the
 * encoded bytes directly.
 *
 * Written bytes are immutable. When less than half of a full chunk is live, its items move to the
 * newest chunk and it is freed, so the arena is at most about twice the size of the live data.
 */
import { assert } from "../../base/assert";
import { ByteReader } from "../../codec/byte-reader";
import { type ByteSlice, ByteWriter } from "../../codec/byte-writer";
import { ItemFields } from "./item-bytes";
import { NumberTable } from "./number-tables";

/** A handle for an item, starting at 1. It stays the same when the item moves. */
export type Slot = number;
export const NO_SLOT = 0;

/** Hard limit for the size of a chunk, and therefore of an item. */
const CHUNK_BYTES_LIMIT = 2 ** 24;
/** The number of the initial, zero-length chunk. It marks a free slot. */
const NO_CHUNK = 0;
/** Size of the header before each item. */
const HEADER_BYTES = 8;

/** A finished chunk is shrunk if more than 1/8 of it is unwritten. */
const UNWRITTEN_SHARE = 8;

/**
 * A new chunk is as large as all existing ones together, within these bounds, so a small state
 * needs little memory. A sparse chunk is evacuated within one apply, which takes up to about 2 ms.
 */
export const CHUNK_BYTES_MIN = 4 * 1024;
export const CHUNK_BYTES_MAX = 256 * 1024;

export class ItemMemory {
  /** Indexed by chunk number. */
  readonly #chunks = new Map<number, MemoryChunk>();
  /** The chunk that receives new items. */
  #current = new MemoryChunk(NO_CHUNK, 0);
  #chunkBytes = 0;
  /** The chunk number and offset of each slot. A free slot has `NO_CHUNK`. */
  readonly #chunkOf = new NumberTable();
  readonly #offsetOf = new NumberTable();
  readonly #freeSlots: Slot[] = [];
  #lastSlot: Slot = NO_SLOT;
  /** Full chunks that may be sparse. */
  readonly #compactionCandidates: MemoryChunk[] = [];
  readonly #fields = new ItemFields();

  /** The total size of all chunks. */
  get byteLength(): number {
    return this.#chunkBytes;
  }

  /** Adds an item with a copy of its bytes. */
  add(item: ByteSlice): Slot {
    const slot = this.#freeSlots.pop() ?? ++this.#lastSlot;
    const chunk = this.#chunkWithSpace(item.end - item.start);
    this.#setLocation(slot, chunk, chunk.write(slot, item));
    this.#compact();
    return slot;
  }

  remove(slot: Slot): void {
    const chunk = this.#chunkAt(slot);
    chunk.release(this.#offsetOf.get(slot));
    if (chunk !== this.#current && chunk.isSparse) this.#compactionCandidates.push(chunk);
    this.#chunkOf.set(slot, NO_CHUNK);
    this.#freeSlots.push(slot);
    this.#compact();
  }

  /** The highest slot that was ever allocated. */
  get lastSlot(): Slot {
    return this.#lastSlot;
  }
  has(slot: Slot): boolean {
    return this.#chunkOf.get(slot) !== NO_CHUNK;
  }

  /** Returns an item's fields. They are valid until the next call. */
  open(slot: Slot): ItemFields {
    return this.#chunkAt(slot).open(this.#offsetOf.get(slot), this.#fields);
  }

  /** Returns an item's bytes. They are valid until the next write. */
  extentOf(slot: Slot): ByteSlice {
    return this.#chunkAt(slot).extentOf(this.#offsetOf.get(slot));
  }

  #chunkAt(slot: Slot): MemoryChunk {
    const chunk = this.#chunks.get(this.#chunkOf.get(slot));
    assert(chunk !== undefined, "an allocated slot has a chunk");
    return chunk;
  }

  #setLocation(slot: Slot, chunk: MemoryChunk, offset: number): void {
    this.#chunkOf.set(slot, chunk.number);
    this.#offsetOf.set(slot, offset);
  }

  /** Returns the current chunk, or a new one if the item does not fit. */
  #chunkWithSpace(itemBytes: number): MemoryChunk {
    const full = this.#current;
    if (full.hasFreeSpace(itemBytes)) return full;
    const needed = HEADER_BYTES + itemBytes;
    assert(needed <= CHUNK_BYTES_LIMIT, "an item is no longer than a chunk may be");
    this.#chunkBytes -= full.byteLength;
    full.finish();
    this.#chunkBytes += full.byteLength;
    const usual = Math.min(Math.max(this.#chunkBytes, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX);
    const chunk = new MemoryChunk(full.number + 1, Math.max(needed, usual));
    this.#chunks.set(chunk.number, chunk);
    this.#chunkBytes += chunk.byteLength;
    this.#current = chunk;
    this.#compactionCandidates.push(full);
    return chunk;
  }

  /** Evacuates sparse chunks. This terminates because a chunk of moved items is never sparse. */
  #compact(): void {
    for (
      let chunk = this.#compactionCandidates.pop();
      chunk;
      chunk = this.#compactionCandidates.pop()
    ) {
      if (chunk.isSparse && this.#chunks.has(chunk.number)) this.#evacuate(chunk);
    }
  }

  #evacuate(chunk: MemoryChunk): void {
    this.#chunkBytes -= chunk.byteLength;
    for (const { offset, slot } of chunk.contents()) {
      if (this.#chunkOf.get(slot) !== chunk.number || this.#offsetOf.get(slot) !== offset) continue;
      const extent = chunk.extentOf(offset);
      const next = this.#chunkWithSpace(extent.end - extent.start);
      this.#setLocation(slot, next, next.write(slot, extent));
    }
    this.#chunks.delete(chunk.number);
  }
}

/** A chunk of an `ItemMemory`. It is a sequence of `u32 length | u32 slot | item`. */
class MemoryChunk {
  /** Owns the chunk's buffer. It never grows, because callers check for space first. */
  #writer: ByteWriter;
  readonly #reader: ByteReader;
  /** The write offset. */
  #end = 0;
  /** The size of the live items, including their headers. */
  #usedBytes = 0;

  constructor(
    /** Chunk numbers increase monotonically. */
    readonly number: number,
    byteLength: number,
  ) {
    this.#writer = new ByteWriter(byteLength);
    this.#reader = new ByteReader("item", this.#writer.bytes);
  }

  get byteLength(): number {
    return this.#reader.bytes.length;
  }
  /** Whether less than half of what was written is in use. */
  get isSparse(): boolean {
    return this.#usedBytes * 2 < this.#end;
  }

  hasFreeSpace(itemBytes: number): boolean {
    return this.#end + HEADER_BYTES + itemBytes <= this.#reader.bytes.length;
  }

  /**
   * Frees the unwritten space of a chunk that receives no more items. It can be nearly empty if the
   * next item was too large for it.
   */
  finish(): void {
    const unwritten = this.byteLength - this.#end;
    if (this.isSparse || unwritten * UNWRITTEN_SHARE <= this.byteLength) return;
    this.#reader.open(this.#writer.take());
    this.#writer = new ByteWriter(0);
  }

  /** Writes an item and returns its offset. */
  write(slot: Slot, item: ByteSlice): number {
    const offset = this.#end;
    const itemBytes = item.end - item.start;
    this.#writer.u32(itemBytes).u32(slot).copy(item);
    this.#end += HEADER_BYTES + itemBytes;
    this.#usedBytes += HEADER_BYTES + itemBytes;
    return offset;
  }

  /** Reads the fields of the item at `offset`. */
  open(offset: number, fields: ItemFields): ItemFields {
    this.#reader.position = offset + HEADER_BYTES;
    return fields.read(this.#reader);
  }

  /** Returns the bytes of the item at `offset`. */
  extentOf(offset: number): ByteSlice {
    const { bytes, view } = this.#reader;
    const start = offset + HEADER_BYTES;
    return { bytes, start, end: start + view.getUint32(offset) };
  }

  /** Marks the bytes of an item as unused. */
  release(offset: number): void {
    this.#usedBytes -= HEADER_BYTES + this.#reader.view.getUint32(offset);
  }

  /** Yields the offset and slot of every item in the chunk, including removed ones. */
  *contents(): Generator<{ readonly offset: number; readonly slot: Slot }> {
    for (let offset = 0; offset < this.#end; offset = this.extentOf(offset).end) {
      yield { offset, slot: this.#reader.view.getUint32(offset + 4) };
    }
  }
}
