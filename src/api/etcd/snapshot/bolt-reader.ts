/**
 * Reads the buckets of a bbolt file. Only the meta pages have a checksum, so it trusts no number in
 * the file. A walk visits each page and each byte at most once, which bounds its time and memory.
 */
import { compareBytes, readLatin1 } from "../../../base/bytes";
import {
  type BoltEntry,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  IS_BUCKET,
  MAGIC,
  META,
  metaChecksum,
  PAGE,
  PAGE_HEADER_BYTES,
  PAGE_TYPE,
  VERSION,
  viewOf,
} from "./bolt-format";

const PAGE_BYTES_MIN = 512;
const PAGE_BYTES_MAX = 64 * 1024;
/** The largest page with its overflow. It holds a few values, and etcd advises 10 MiB for one. */
const NODE_BYTES_MAX = 256 * 1024 * 1024;

export interface ReadableFile {
  size(): number;
  /** Returns fewer bytes only at the end of the file. */
  read(position: number, length: number): Uint8Array;
}

/** The file is incomplete or corrupt. */
export class DamagedFile extends Error {
  override readonly name = "DamagedFile";
}

/** The file may be intact, but Balsa cannot use it. */
export class UnsupportedFile extends Error {
  override readonly name = "UnsupportedFile";
}

export function damaged(detail: string): never {
  throw new DamagedFile(detail);
}

export function isBoltFile(file: ReadableFile): boolean {
  const start = file.read(0, META.version);
  return start.length === META.version && viewOf(start).getUint32(META.magic, true) === MAGIC;
}

interface LeafEntry extends BoltEntry {
  readonly isBucket: boolean;
}

/** Its methods throw `DamagedFile` or `UnsupportedFile`. */
export class BoltReader {
  /** The number of the last transaction that changed the file. */
  readonly transaction: number;
  /** The size of the pages that were read so far. */
  readBytes = 0;
  readonly #file: ReadableFile;
  readonly #pageBytes: number;
  readonly #pageCount: number;
  readonly #buckets = new Map<string, Uint8Array>();

  constructor(file: ReadableFile) {
    const first = readMeta(file, 0);
    const second = readMeta(file, first.pageBytes);
    if (second.pageBytes !== first.pageBytes) damaged("its meta pages have different sizes");
    const meta = second.transaction > first.transaction ? second : first;
    const neededBytes = meta.pageCount * meta.pageBytes;
    if (neededBytes > file.size()) {
      damaged(`it is cut off after ${file.size()} of ${neededBytes} bytes`);
    }
    this.transaction = meta.transaction;
    this.#file = file;
    this.#pageBytes = meta.pageBytes;
    this.#pageCount = meta.pageCount;
    for (const { isBucket, key, value } of inOrder(this.#walk(meta.root))) {
      if (!isBucket || value.length < BUCKET_HEADER_BYTES) damaged("a bucket has no valid header");
      this.#buckets.set(readLatin1(key, 0, key.length), value);
    }
  }

  get bucketNames(): readonly string[] {
    return [...this.#buckets.keys()];
  }

  has(bucket: string): boolean {
    return this.#buckets.has(bucket);
  }

  /** Yields a bucket's entries in key order. A missing bucket has none. */
  *entries(bucket: string): Generator<BoltEntry, void> {
    const header = this.#buckets.get(bucket);
    if (header === undefined) return;
    const root = readU64(viewOf(header), 0);
    const entries = root === 0 ? readLeaf(header.subarray(BUCKET_HEADER_BYTES)) : this.#walk(root);
    for (const entry of inOrder(entries)) {
      if (entry.isBucket) damaged(`the bucket "${bucket}" contains another bucket`);
      yield entry;
    }
  }

  get(bucket: string, name: string): Uint8Array | null {
    for (const { key, value } of this.entries(bucket)) {
      if (readLatin1(key, 0, key.length) === name) return value;
    }
    return null;
  }

  /** Uses a stack instead of recursion, because a damaged tree can have any depth. */
  *#walk(root: number): Generator<LeafEntry, void> {
    const seen = new Uint8Array(this.#pageCount);
    const claim = (id: number): number => {
      if (id < 2 || id >= this.#pageCount) damaged(`it refers to page ${id}, which it lacks`);
      if (seen[id] === 1) damaged(`it refers to page ${id} twice`);
      seen[id] = 1;
      return id;
    };
    const pending = [claim(root)];
    for (let id = pending.pop(); id !== undefined; id = pending.pop()) {
      const page = this.#readPage(id, claim);
      const view = viewOf(page);
      if (view.getUint16(PAGE.type, true) !== PAGE_TYPE.branch) {
        yield* readLeaf(page);
        continue;
      }
      const count = readCount(page);
      if (count === 0) damaged(`the branch page ${id} is empty`);
      for (let at = count - 1; at >= 0; at--) {
        pending.push(claim(readU64(view, PAGE_HEADER_BYTES + at * ELEMENT_BYTES + 8)));
      }
    }
  }

  #readPage(id: number, claim: (id: number) => void): Uint8Array {
    const position = id * this.#pageBytes;
    const first = readExactly(this.#file, position, this.#pageBytes);
    if (readU64(viewOf(first), PAGE.id) !== id) damaged(`page ${id} has the wrong ID`);
    const overflow = viewOf(first).getUint32(PAGE.overflow, true);
    const length = (overflow + 1) * this.#pageBytes;
    if (length > NODE_BYTES_MAX) damaged(`page ${id} claims ${length} bytes`);
    for (let next = 1; next <= overflow; next++) claim(id + next);
    this.readBytes += length;
    return overflow === 0 ? first : readExactly(this.#file, position, length);
  }
}

/** bbolt falls back to the other meta page if one is damaged, which would silently lose writes. */
function readMeta(file: ReadableFile, position: number) {
  const page = readExactly(file, position, META.end);
  const view = viewOf(page);
  if (view.getBigUint64(META.checksum, true) !== metaChecksum(page)) {
    damaged(`the meta page at byte ${position} has the wrong checksum`);
  }
  const version = view.getUint32(META.version, true);
  if (version !== VERSION) {
    throw new UnsupportedFile(`it has version ${version} of bbolt's format instead of ${VERSION}`);
  }
  const pageBytes = view.getUint32(META.pageBytes, true);
  if (pageBytes < PAGE_BYTES_MIN || pageBytes > PAGE_BYTES_MAX) {
    damaged(`its page size is ${pageBytes}`);
  }
  return {
    pageBytes,
    root: readU64(view, META.root),
    pageCount: readU64(view, META.pageCount),
    transaction: readU64(view, META.transaction),
  };
}

function* readLeaf(page: Uint8Array): Generator<LeafEntry, void> {
  const count = readCount(page);
  const view = viewOf(page);
  if (view.getUint16(PAGE.type, true) !== PAGE_TYPE.leaf) damaged("a page has the wrong type");
  let end = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
  for (let at = 0; at < count; at++) {
    const element = PAGE_HEADER_BYTES + at * ELEMENT_BYTES;
    const start = element + view.getUint32(element + 4, true);
    if (start !== end) damaged("an entry does not start where the previous one ends");
    const keyEnd = start + view.getUint32(element + 8, true);
    end = keyEnd + view.getUint32(element + 12, true);
    if (end > page.length) damaged("an entry exceeds its page");
    const isBucket = (view.getUint32(element, true) & IS_BUCKET) !== 0;
    yield { isBucket, key: page.subarray(start, keyEnd), value: page.subarray(keyEnd, end) };
  }
}

function readCount(page: Uint8Array): number {
  if (page.length < PAGE_HEADER_BYTES) damaged("a page has no header");
  const count = viewOf(page).getUint16(PAGE.count, true);
  if (PAGE_HEADER_BYTES + count * ELEMENT_BYTES > page.length) {
    damaged(`a page is too small for its ${count} entries`);
  }
  return count;
}

function* inOrder(entries: Iterable<LeafEntry>): Generator<LeafEntry, void> {
  let last: Uint8Array | null = null;
  for (const entry of entries) {
    if (last !== null && compareBytes(last, entry.key) >= 0) damaged("entries are out of order");
    last = entry.key;
    yield entry;
  }
}

function readExactly(file: ReadableFile, position: number, length: number): Uint8Array {
  const bytes = file.read(position, length);
  return bytes.length === length ? bytes : damaged(`it is cut off after ${file.size()} bytes`);
}

/** A number above 2^53 is rounded, and then fails the caller's range check. */
const readU64 = (view: DataView, offset: number): number => Number(view.getBigUint64(offset, true));
