/** Writes a `StoreImage` as a snapshot in the format of etcd 3.4 and 3.5. */
import { freeBuffer, latin1Bytes } from "../../../base/bytes";
import { createSha256 } from "../../../base/sha256";
import type { Sliced } from "../../../base/sliced";
import type { StoreImage } from "../../../model/store-image";
import { keyToBytes, toEtcdLease, toEtcdRevision } from "../mapping";
import { encode } from "../protocol/binary";
import { createAccountBuckets } from "./accounts";
import { createBalsaBucket } from "./balsa-bucket";
import type { BoltEntry } from "./bolt-format";
import { planBoltFile } from "./bolt-writer";
import {
  encodeRecord,
  encodeRevision,
  encodeU64,
  FINISHED_COMPACTION,
  HASH_BYTES,
  SCHEDULED_COMPACTION,
} from "./database";

const CHUNK_BYTES = 128 * 1024;

export interface SnapshotStream {
  readonly byteLength: number;
  /** Encodes each chunk on demand. As in etcd, the last one is the SHA-256 of the others. */
  readonly chunks: Iterable<Uint8Array>;
}

/** It lists no members and no version, which `snapshot restore` and the first start add. */
export function* planSnapshot(image: StoreImage): Sliced<SnapshotStream> {
  const none = () => [];
  const { byteLength, pages } = yield* planBoltFile({
    key: () => keyEntries(image),
    lease: () => leaseEntries(image),
    meta: () => metaEntries(image),
    alarm: none,
    cluster: none,
    members: none,
    members_removed: none,
    ...createAccountBuckets(image.access),
    ...createBalsaBucket(image),
  });
  return { byteLength: byteLength + HASH_BYTES, chunks: withHash(toChunks(pages)) };
}

function* keyEntries(image: StoreImage): Generator<BoltEntry, void> {
  let [main, sub] = [0, 0];
  for (const { createRevision, key, lease, modRevision, value, version } of image.versions()) {
    sub = toEtcdRevision(modRevision) === main ? sub + 1 : 0;
    main = toEtcdRevision(modRevision);
    const record =
      value === null
        ? { key: keyToBytes(key) }
        : {
            key: keyToBytes(key),
            create_revision: toEtcdRevision(createRevision),
            mod_revision: main,
            version,
            value,
            lease: toEtcdLease(lease),
          };
    const at = { main, sub, isTombstone: value === null };
    yield { key: encodeRevision(at), value: encode("KeyValue", record) };
  }
}

/** It omits the remaining TTL, because etcd would renew the lease to that instead of the TTL. */
function* leaseEntries({ leases }: StoreImage): Generator<BoltEntry, void> {
  for (const { id, ttlMs } of leases) {
    const value = encodeRecord("Lease", { ID: toEtcdLease(id), TTL: Math.ceil(ttlMs / 1000) });
    yield { key: encodeU64(id), value };
  }
}

function metaEntries({ compactedRevision }: StoreImage): readonly BoltEntry[] {
  if (compactedRevision === 0) return [];
  const main = toEtcdRevision(compactedRevision);
  const value = encodeRevision({ main, sub: 0, isTombstone: false });
  return [FINISHED_COMPACTION, SCHEDULED_COMPACTION].map((name) => ({
    key: latin1Bytes(name),
    value,
  }));
}

/** Joins small pages and splits large ones, which could exceed a client's message limit. */
function* toChunks(pages: Iterable<Uint8Array>): Generator<Uint8Array, void> {
  let chunk = new Uint8Array(CHUNK_BYTES);
  let length = 0;
  for (const page of pages) {
    for (let copied = 0; copied < page.length;) {
      const part = page.subarray(copied, copied + CHUNK_BYTES - length);
      chunk.set(part, length);
      copied += part.length;
      length += part.length;
      if (length < CHUNK_BYTES) continue;
      yield chunk;
      [chunk, length] = [new Uint8Array(CHUNK_BYTES), 0];
    }
    freeBuffer(page);
  }
  if (length > 0) yield chunk.subarray(0, length);
}

function* withHash(chunks: Iterable<Uint8Array>): Generator<Uint8Array, void> {
  const hasher = createSha256();
  for (const chunk of chunks) {
    hasher.update(chunk);
    yield chunk;
  }
  yield hasher.digest();
}
