/**
 * The layout of bbolt, etcd's database file. It is an array of pages, and all numbers are
 * little-endian:
 *
 *     page     u64 ID · u16 type · u16 count · u32 further pages · contents
 *     meta     u32 magic · u32 version · u32 page size · u32 flags · bucket ·
 *              u64 free list · u64 page count · u64 transaction · u64 FNV-1a of the above
 *     branch   count × (u32 offset · u32 key length · u64 child) · keys
 *     leaf     count × (u32 flags · u32 offset · u32 key length · u32 value length) · keys, values
 *     bucket   u64 root page · u64 sequence · a leaf page, if the root is 0
 *
 * Pages 0 and 1 are meta pages, and the one with the higher transaction counts. Its bucket is a B+
 * tree whose values are the other buckets. An element's offset is relative to the element.
 */

export const MAGIC = 0xed0cdaed;
export const VERSION = 2;

export const PAGE_HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;
export const BUCKET_HEADER_BYTES = 16;

export const PAGE_TYPE = { branch: 0x01, leaf: 0x02, meta: 0x04, freeList: 0x10 } as const;
/** The flag of a leaf element whose value is a bucket. */
export const IS_BUCKET = 0x01;

/** Offsets within a page. */
export const PAGE = { id: 0, type: 8, count: 10, overflow: 12 } as const;
export const META = {
  magic: 16,
  version: 20,
  pageBytes: 24,
  root: 32,
  freeList: 48,
  pageCount: 56,
  transaction: 64,
  checksum: 72,
  end: 80,
} as const;

export interface BoltEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export function metaChecksum(page: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of page.subarray(META.magic, META.checksum)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}
