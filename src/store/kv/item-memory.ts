/**
 * An arena that stores encoded items in large chunks. As a JavaScript object, an item would take
 * about 500 bytes of heap that the garbage collector scans repeatedly. Snapshots also copy the
 * encoded bytes directly.
 *
 * Items are appended to the current chunk, and a large item gets a chunk of its own. A chunk is
 * freed with its last item. While the unused space in full chunks exceeds a quarter of the live
 * data, each change also moves the items of the sparsest chunk to the current one.
 */
import { assert } from "../../base/assert";
import { freeBuffer } from "../../base/bytes";
import { ByteReader } from "../../codec/byte-reader";
import { type ByteSlice, ByteWriter } from "../../codec/byte-writer";
import { ItemFields, locateKey } from "./item-bytes";
import { RecordTable } from "./record-table";

/** A handle for an item, starting at 1. It stays the same when the item moves. */
export type Slot = number;
export const NO_SLOT = 0;

/** The fields of a slot's record. The arena's user may add more after them. */
const CHUNK = 0;
const OFFSET = 1;
export const LOCATION_FIELDS = 2;

/** Hard limit for the size of a chunk, and therefore of an item. */
const CHUNK_BYTES_LIMIT = 2 ** 24;
/** The number of the initial, zero-length chunk. It marks a free slot. */
const NO_CHUNK = 0;
/** Size of the header before each item. */
const HEADER_BYTES = 8;

/**
 * A new chunk is as large as all live items together, within these bounds, so a small state needs
 * little memory. A chunk is evacuated at once, which takes up to about 2 ms.
 */
export const CHUNK_BYTES_MIN = 4 * 1024;
export const CHUNK_BYTES_MAX = 256 * 1024;
/** An item is large if it would take more than this share of a new chunk. */
const LARGE_ITEM_SHARE = 1 / 8;
/** The unused space that is tolerated, as a share of the live data. Less costs more copying. */
export const UNUSED_SHARE_MAX = 1 / 4;
/** The number of classes into which full chunks are sorted by their share of live data. */
const FILL_CLASSES = 16;

export class ItemMemory {
  readonly #slots: RecordTable;
  /** The chunk that receives new items. */
  #current = new MemoryChunk(NO_CHUNK, 0);
  /** Indexed by chunk number. */
  readonly #chunks: (MemoryChunk | null)[] = [null];
  readonly #freeNumbers: number[] = [];
  /** All other chunks, by `fillClass`. */
  readonly #fullChunks = Array.from({ length: FILL_CLASSES + 1 }, () => new Set<MemoryChunk>());
  #chunkBytes = 0;
  /** The size of the live items, including their headers. */
  #usedBytes = 0;
  readonly #fields = new ItemFields();
  readonly #key = { bytes: this.#fields.bytes, start: 0, end: 0 };

  /** The arena allocates a record in `slots` for each item. */
  constructor(slots = new RecordTable(LOCATION_FIELDS)) {
    this.#slots = slots;
  }

  /** The total size of all chunks. */
  get byteLength(): number {
    return this.#chunkBytes;
  }

  /** Adds an item with a copy of its bytes. */
  add(item: ByteSlice): Slot {
    const slot = this.#slots.allocate();
    this.#write(slot, item);
    this.#compact();
    return slot;
  }

  remove(slot: Slot): void {
    const chunk = this.#chunkAt(slot);
    const { fillClass } = chunk;
    this.#usedBytes -= chunk.release(this.#slots.get(slot, OFFSET));
    this.#slots.free(slot);
    if (chunk !== this.#current && (chunk.fillClass !== fillClass || chunk.usedBytes === 0)) {
      this.#fullChunks[fillClass]?.delete(chunk);
      this.#fileChunk(chunk);
    }
    this.#compact();
  }

  /** The highest slot that was ever allocated. */
  get lastSlot(): Slot {
    return this.#slots.last;
  }
  has(slot: Slot): boolean {
    return this.#slots.get(slot, CHUNK) !== NO_CHUNK;
  }

  /** Returns an item's fields. They are valid until the next call or change. */
  open(slot: Slot): ItemFields {
    return this.#fields.read(this.#readerAt(slot));
  }

  /** Returns the bytes of an item's key. They are valid until the next call or change. */
  keyOf(slot: Slot): ByteSlice {
    const reader = this.#readerAt(slot);
    const key = this.#key;
    key.bytes = reader.bytes;
    key.start = locateKey(reader);
    key.end = reader.position;
    return key;
  }

  /** Returns an item's bytes. They are valid until the next change. */
  extentOf(slot: Slot): ByteSlice {
    return this.#chunkAt(slot).extentOf(this.#slots.get(slot, OFFSET));
  }

  #readerAt(slot: Slot): ByteReader {
    return this.#chunkAt(slot).readerAt(this.#slots.get(slot, OFFSET));
  }

  #chunkAt(slot: Slot): MemoryChunk {
    const chunk = this.#chunks[this.#slots.get(slot, CHUNK)] ?? null;
    assert(chunk !== null, "an allocated slot has a chunk");
    return chunk;
  }

  #write(slot: Slot, item: ByteSlice): void {
    const bytes = HEADER_BYTES + item.end - item.start;
    const chunk = this.#chunkWithSpace(bytes);
    this.#slots.set(slot, CHUNK, chunk.number);
    this.#slots.set(slot, OFFSET, chunk.write(slot, item));
    this.#usedBytes += bytes;
    if (chunk !== this.#current) this.#fileChunk(chunk);
  }

  #chunkWithSpace(bytes: number): MemoryChunk {
    const usual = Math.min(Math.max(this.#usedBytes, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX);
    if (bytes > usual * LARGE_ITEM_SHARE) return this.#createChunk(bytes);
    const full = this.#current;
    if (bytes <= full.freeBytes) return full;
    if (full.number !== NO_CHUNK) this.#fileChunk(full);
    this.#current = this.#createChunk(usual);
    return this.#current;
  }

  #createChunk(byteLength: number): MemoryChunk {
    assert(byteLength <= CHUNK_BYTES_LIMIT, "an item is no longer than a chunk may be");
    const chunk = new MemoryChunk(this.#freeNumbers.pop() ?? this.#chunks.length, byteLength);
    this.#chunks[chunk.number] = chunk;
    this.#chunkBytes += byteLength;
    return chunk;
  }

  /** Sorts a chunk that receives no more items into its class, or frees it if it is empty. */
  #fileChunk(chunk: MemoryChunk): void {
    if (chunk.usedBytes === 0) this.#freeChunk(chunk);
    else this.#fullChunks[chunk.fillClass]?.add(chunk);
  }

  #freeChunk(chunk: MemoryChunk): void {
    this.#chunkBytes -= chunk.byteLength;
    this.#chunks[chunk.number] = null;
    this.#freeNumbers.push(chunk.number);
    chunk.dispose();
  }

  /**
   * Evacuates at most one chunk. That keeps up: it frees about a fifth of a chunk or more, and a
   * change leaves at most `LARGE_ITEM_SHARE` of one unused.
   */
  #compact(): void {
    const current = this.#current;
    const unused = this.#chunkBytes - this.#usedBytes - (current.byteLength - current.usedBytes);
    if (unused <= this.#usedBytes * UNUSED_SHARE_MAX) return;
    for (const chunks of this.#fullChunks) {
      for (const chunk of chunks) {
        chunks.delete(chunk);
        this.#evacuate(chunk);
        return;
      }
    }
  }

  #evacuate(chunk: MemoryChunk): void {
    const slots = this.#slots;
    for (let offset = 0; chunk.usedBytes > 0;) {
      const extent = chunk.extentOf(offset);
      const slot = chunk.slotAt(offset);
      if (slots.get(slot, CHUNK) === chunk.number && slots.get(slot, OFFSET) === offset) {
        this.#usedBytes -= chunk.release(offset);
        this.#write(slot, extent);
      }
      offset = extent.end;
    }
    this.#freeChunk(chunk);
  }
}

/** A chunk of an `ItemMemory`. It is a sequence of `u32 length | u32 slot | item`. */
class MemoryChunk {
  /** The size of the live items, including their headers. */
  usedBytes = 0;
  /** Owns the chunk's buffer. It never grows, because callers check for space first. */
  readonly #writer: ByteWriter;
  readonly #reader: ByteReader;

  constructor(
    /** The number of a freed chunk is reused. */
    readonly number: number,
    readonly byteLength: number,
  ) {
    this.#writer = new ByteWriter(byteLength);
    this.#reader = new ByteReader("item", this.#writer.bytes);
  }

  /** The space that has not been written yet. */
  get freeBytes(): number {
    return this.byteLength - this.#writer.length;
  }
  /** The share of live data, from 0 to `FILL_CLASSES`. */
  get fillClass(): number {
    return Math.floor((this.usedBytes * FILL_CLASSES) / this.byteLength);
  }

  /** Writes an item and returns its offset. */
  write(slot: Slot, item: ByteSlice): number {
    const offset = this.#writer.length;
    const itemBytes = item.end - item.start;
    this.#writer.u32(itemBytes).u32(slot).copy(item);
    this.usedBytes += HEADER_BYTES + itemBytes;
    return offset;
  }

  /** Returns a reader that is positioned at the first field of the item at `offset`. */
  readerAt(offset: number): ByteReader {
    this.#reader.position = offset + HEADER_BYTES;
    return this.#reader;
  }

  /** Returns the bytes of the item at `offset`. */
  extentOf(offset: number): ByteSlice {
    const { bytes, view } = this.#writer;
    const start = offset + HEADER_BYTES;
    return { bytes, start, end: start + view.getUint32(offset) };
  }

  /** Returns the slot for which the item at `offset` was written. It may have been removed. */
  slotAt(offset: number): Slot {
    return this.#writer.view.getUint32(offset + 4);
  }

  /** Marks the bytes of an item as unused, and returns their number. */
  release(offset: number): number {
    const bytes = HEADER_BYTES + this.#writer.view.getUint32(offset);
    this.usedBytes -= bytes;
    return bytes;
  }

  dispose(): void {
    freeBuffer(this.#writer.bytes);
  }
}
