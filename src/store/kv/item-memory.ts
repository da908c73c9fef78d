/**
 * The items' bytes, one behind the other in chunks of memory. As JavaScript objects an item costs
 * about 500 bytes of heap, which the garbage collector scans again and again; so it is a few
 * numbers beside its bytes, and a snapshot copies these as they stand.
 *
 * Written bytes never change. Once less than half of a full chunk is in use, its items are copied
 * to the newest chunk and its memory is freed. So chunks take at most about twice what is used.
 */
import { assert } from "../../base/assert";
import { ByteReader } from "../../codec/byte-reader";
import { ByteWriter, type Extent } from "../../codec/byte-writer";
import { ItemFields } from "./item-bytes";
import { NumberTable } from "./number-tables";

/** An item's number, from 1, which stays the same when its bytes move. */
export type Slot = number;
/** Stands for no item. */
export const NO_SLOT = 0;

/** No chunk is longer, hence no item. Units: bytes. */
const CHUNK_BYTES_LIMIT = 2 ** 24;
/** The number of a memory's first chunk, which has room for nothing: no item is there. */
const NOWHERE = 0;
/** In front of each item. Units: bytes. */
const HEAD_BYTES = 8;

/** No more of a chunk that is full is left unwritten than one in so many bytes. */
const UNWRITTEN_SHARE = 8;

/**
 * A chunk is as large as all before it, within these: a small state takes little. What is left of a
 * sparse one moves within one apply: of a large chunk of tiny items that is a ms or two.
 * Units: bytes.
 */
export const CHUNK_BYTES_MIN = 4 * 1024;
export const CHUNK_BYTES_MAX = 256 * 1024;

export class ItemMemory {
  /** By number. */
  readonly #chunks = new Map<number, MemoryChunk>();
  /** The one that is written to; the first has no room for anything. */
  #current = new MemoryChunk(NOWHERE, 0);
  #chunkBytes = 0;
  /** By slot, where its item is: its chunk's number, `NOWHERE` for a free slot, and the offset. */
  readonly #chunkOf = new NumberTable();
  readonly #offsetOf = new NumberTable();
  readonly #freeSlots: Slot[] = [];
  #lastSlot: Slot = NO_SLOT;
  /** Chunks that are full, and may be sparse. */
  readonly #suspects: MemoryChunk[] = [];
  readonly #fields = new ItemFields();

  /** What the chunks take. Units: bytes. */
  get byteLength(): number {
    return this.#chunkBytes;
  }

  /** Adds an item with a copy of its bytes. */
  add(item: Extent): Slot {
    const slot = this.#freeSlots.pop() ?? ++this.#lastSlot;
    const chunk = this.#roomFor(item.end - item.start);
    this.#place(slot, chunk, chunk.write(slot, item));
    this.#clean();
    return slot;
  }

  remove(slot: Slot): void {
    const chunk = this.#chunkAt(slot);
    chunk.release(this.#offsetOf.get(slot));
    if (chunk !== this.#current && chunk.isSparse) this.#suspects.push(chunk);
    this.#chunkOf.set(slot, NOWHERE);
    this.#freeSlots.push(slot);
    this.#clean();
  }

  /** No item has a higher slot. */
  get lastSlot(): Slot {
    return this.#lastSlot;
  }
  has(slot: Slot): boolean {
    return this.#chunkOf.get(slot) !== NOWHERE;
  }

  /** An item's fields, for use until the next call. */
  open(slot: Slot): ItemFields {
    return this.#chunkAt(slot).open(this.#offsetOf.get(slot), this.#fields);
  }

  /** Where an item's bytes are, until the next call that writes. */
  extentOf(slot: Slot): Extent {
    return this.#chunkAt(slot).extentOf(this.#offsetOf.get(slot));
  }

  #chunkAt(slot: Slot): MemoryChunk {
    const chunk = this.#chunks.get(this.#chunkOf.get(slot));
    assert(chunk !== undefined, "a slot that is in use has a place");
    return chunk;
  }

  #place(slot: Slot, chunk: MemoryChunk, offset: number): void {
    this.#chunkOf.set(slot, chunk.number);
    this.#offsetOf.set(slot, offset);
  }

  /** A chunk with room for so many bytes of an item. */
  #roomFor(itemBytes: number): MemoryChunk {
    const full = this.#current;
    if (full.hasRoom(itemBytes)) return full;
    const needed = HEAD_BYTES + itemBytes;
    assert(needed <= CHUNK_BYTES_LIMIT, "an item is no longer than a chunk may be");
    this.#chunkBytes -= full.byteLength;
    full.finish();
    this.#chunkBytes += full.byteLength;
    const usual = Math.min(Math.max(this.#chunkBytes, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX);
    const chunk = new MemoryChunk(full.number + 1, Math.max(needed, usual));
    this.#chunks.set(chunk.number, chunk);
    this.#chunkBytes += chunk.byteLength;
    this.#current = chunk;
    this.#suspects.push(full);
    return chunk;
  }

  /** It ends: a chunk that was written by moving alone is all in use, hence not sparse. */
  #clean(): void {
    for (let chunk = this.#suspects.pop(); chunk; chunk = this.#suspects.pop()) {
      if (chunk.isSparse && this.#chunks.has(chunk.number)) this.#empty(chunk);
    }
  }

  #empty(chunk: MemoryChunk): void {
    this.#chunkBytes -= chunk.byteLength;
    for (const { offset, slot } of chunk.contents()) {
      if (this.#chunkOf.get(slot) !== chunk.number || this.#offsetOf.get(slot) !== offset) continue;
      const extent = chunk.extentOf(offset);
      const next = this.#roomFor(extent.end - extent.start);
      this.#place(slot, next, next.write(slot, extent));
    }
    this.#chunks.delete(chunk.number);
  }
}

/**
 * A chunk of an `ItemMemory`: items one behind the other, each behind its length and its slot.
 *
 *     u32 length of item · u32 slot · item · u32 length · ...
 */
class MemoryChunk {
  /** Whose memory the chunk is: it has room for what is written, so it never grows. */
  #writer: ByteWriter;
  readonly #reader: ByteReader;
  /** Written up to here. */
  #end = 0;
  /** Of that, what belongs to items that are still here, heads and all. */
  #usedBytes = 0;

  constructor(
    /** Greater than those of all chunks before it. */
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

  hasRoom(itemBytes: number): boolean {
    return this.#end + HEAD_BYTES + itemBytes <= this.#reader.bytes.length;
  }

  /**
   * Gives back room that was never used, for nothing more is written here. The next item may have
   * been too long for a chunk that is nearly empty.
   */
  finish(): void {
    const unwritten = this.byteLength - this.#end;
    if (this.isSparse || unwritten * UNWRITTEN_SHARE <= this.byteLength) return;
    this.#reader.open(this.#writer.take());
    this.#writer = new ByteWriter(0);
  }

  /** Writes an item and returns its offset. */
  write(slot: Slot, item: Extent): number {
    const offset = this.#end;
    const itemBytes = item.end - item.start;
    this.#writer.u32(itemBytes).u32(slot).copy(item);
    this.#end += HEAD_BYTES + itemBytes;
    this.#usedBytes += HEAD_BYTES + itemBytes;
    return offset;
  }

  /** Reads the fields of the item that stands here. */
  open(offset: number, fields: ItemFields): ItemFields {
    this.#reader.position = offset + HEAD_BYTES;
    return fields.read(this.#reader);
  }

  /** Where the bytes are of the item that stands here. */
  extentOf(offset: number): Extent {
    const { bytes, view } = this.#reader;
    const start = offset + HEAD_BYTES;
    return { bytes, start, end: start + view.getUint32(offset) };
  }

  /** Marks the bytes of an item as unused. */
  release(offset: number): void {
    this.#usedBytes -= HEAD_BYTES + this.#reader.view.getUint32(offset);
  }

  /** The offset of each item that was ever written here, and its slot. */
  *contents(): Generator<{ readonly offset: number; readonly slot: Slot }> {
    for (let offset = 0; offset < this.#end; offset = this.extentOf(offset).end) {
      yield { offset, slot: this.#reader.view.getUint32(offset + 4) };
    }
  }
}
