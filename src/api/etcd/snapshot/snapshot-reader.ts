/** Reads a snapshot of etcd, or a copy of its `member/snap/db`, as a `StoreImage`. */

import { compareBytes, readLatin1 } from "../../../base/bytes";
import { escapeControls } from "../../../base/control-characters";
import { createSha256 } from "../../../base/sha256";
import { MalformedError } from "../../../codec/byte-reader";
import { StartupError } from "../../../model/errors";
import { textOfKey } from "../../../model/key";
import {
  KEY_BYTES_MAX,
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  LEASES_MAX,
} from "../../../model/limits";
import { REQUEST_LIMIT_CEILINGS } from "../../../model/request-limits";
import type { ImageFile, ImageLease, ImageVersion, StoreImage } from "../../../model/store-image";
import { type Key, NO_LEASE } from "../../../model/types";
import { MalformedMessage } from "../../grpc/schema";
import { fromEtcdLease, fromEtcdRevision } from "../mapping";
import { decode } from "../protocol/binary";
import { readAccounts } from "./accounts";
import { readBalsaBucket } from "./balsa-bucket";
import { type BoltEntry, viewOf } from "./bolt-format";
import {
  BoltReader,
  DamagedFile,
  damaged,
  type ReadableFile,
  UnsupportedFile,
} from "./bolt-reader";
import {
  decodeRecord,
  decodeRevision,
  encodeU64,
  FINISHED_COMPACTION,
  HASH_BYTES,
  type RevisionKey,
  SCHEDULED_COMPACTION,
  SIZE_UNIT_BYTES,
} from "./database";
import { listAccountLosses, listSkipped } from "./losses";

/**
 * The records that Balsa reads are the same in all of these. Source: `schemaChanges` in
 * `server/storage/schema/schema.go` of etcd-io/etcd. A new cluster starts at an old version.
 */
const KNOWN_FORMAT = /^(2\.\d|3\.[0-7])\.\d+$/;
/** Leaves room below 2^53 for later revisions. */
const REVISION_MAX = 2 ** 52 + 2 ** 50;
const HASHED_CHUNK_BYTES = 4 * 1024 * 1024;
/** How much of a key or version an error message shows. */
const SHOWN_LENGTH = 80;

export class EtcdSnapshot implements ImageFile {
  #hash: Uint8Array | null = null;
  #database: BoltReader | null = null;

  constructor(
    private readonly file: ReadableFile & { readonly path: string },
    readonly warn: (message: string) => void,
  ) {}

  get readBytes(): number {
    return Math.min(this.#database?.readBytes ?? 0, this.file.size());
  }

  get #hasHash(): boolean {
    return this.file.size() % SIZE_UNIT_BYTES === HASH_BYTES;
  }

  checksum(): number {
    if (this.#hasHash) return viewOf(this.#readHash()).getUint32(0);
    if (this.#hash === null) for (const _ of this.#computeHash(this.file.size()));
    return viewOf(this.#hash ?? new Uint8Array(HASH_BYTES)).getUint32(0);
  }

  *open(): Generator<void, StoreImage> {
    try {
      const database = yield* this.#openDatabase();
      const compacted = Math.max(1, ...readCompactions(database));
      const own = readBalsaBucket(database);
      return {
        compactedRevision: fromEtcdRevision(compacted),
        leases: readLeases(database, this.warn),
        access: own?.access ?? readAccounts(database, this.warn),
        timeMs: own?.timeMs ?? null,
        notes: own ? [...own.notes, ...listAccountLosses(own.access)] : listSkipped(database),
        versions: () => this.#readVersions(database, compacted),
      };
    } catch (error) {
      throw this.#explain(error);
    }
  }

  *#openDatabase(): Generator<void, BoltReader> {
    const size = this.file.size();
    if (this.#hasHash) {
      const hash = yield* this.#computeHash(size - HASH_BYTES);
      if (compareBytes(hash, this.#readHash()) !== 0) damaged("its SHA-256 does not match");
    }
    const database = new BoltReader(this.file);
    if (!this.#hasHash && size % SIZE_UNIT_BYTES !== 0) damaged("its SHA-256 is incomplete");
    checkFormat(database);
    if (!this.#hasHash) {
      this.warn(
        "the file has no SHA-256, so damaged values cannot be detected; a copied database also " +
          "lacks the latest writes unless etcd was stopped cleanly",
      );
    }
    this.#database = database;
    return database;
  }

  #readHash(): Uint8Array {
    return this.file.read(this.file.size() - HASH_BYTES, HASH_BYTES);
  }

  *#computeHash(length: number): Generator<void, Uint8Array> {
    const hasher = createSha256();
    for (let at = 0; at < length; at += HASHED_CHUNK_BYTES) {
      hasher.update(this.file.read(at, Math.min(HASHED_CHUNK_BYTES, length - at)));
      yield;
    }
    this.#hash = hasher.digest();
    return this.#hash;
  }

  *#readVersions(database: BoltReader, compacted: number): Generator<ImageVersion, void> {
    try {
      let last = { main: compacted, sub: 0 };
      for (const entry of database.entries("key")) {
        const at = decodeRevision(entry.key);
        checkRevision(at.main);
        // Without a hash, only a gap reveals that a damaged page has lost entries.
        if (!this.#hasHash && at.main > compacted) {
          const isNext =
            at.main === last.main ? at.sub === last.sub + 1 : at.main === last.main + 1;
          if (!isNext) damaged(`changes before revision ${at.main} are missing`);
          last = at;
        }
        // `etcdutl snapshot restore --bump-revision` adds an empty record.
        if (entry.value.length > 0 || at.main > compacted) yield readVersion(at, entry);
      }
    } catch (error) {
      throw this.#explain(error);
    }
  }

  #explain(error: unknown): unknown {
    const { path } = this.file;
    if (error instanceof UnsupportedFile) {
      return new StartupError("data_unreadable", `${path} cannot be restored: ${error.message}`);
    }
    const isDamage = [DamagedFile, MalformedMessage, MalformedError].some(
      (t) => error instanceof t,
    );
    if (!isDamage || !(error instanceof Error)) return error;
    const message = `${path} is a damaged etcd snapshot: ${error.message}; save or copy it again`;
    return new StartupError("data_unreadable", message);
  }
}

/**
 * Since 3.6, etcd states the format in `storageVersion`, which can be empty during a migration. An
 * earlier file has only the version that its cluster negotiated, or none before its first start.
 */
function checkFormat(database: BoltReader): void {
  if (!database.has("key") || !database.has("meta")) {
    throw new UnsupportedFile("it is a bbolt database, but not one of etcd");
  }
  const stated = [
    database.get("meta", "storageVersion"),
    database.get("cluster", "clusterVersion"),
  ].find((bytes) => bytes?.length);
  if (!stated) return;
  const version = readLatin1(stated, 0, Math.min(stated.length, SHOWN_LENGTH));
  if (KNOWN_FORMAT.test(version)) return;
  throw new UnsupportedFile(
    `it has the format of etcd ${escapeControls(version)}, and Balsa reads those up to 3.7; ` +
      "upgrade Balsa, or downgrade etcd and save a new snapshot",
  );
}

function readCompactions(database: BoltReader): readonly number[] {
  return [SCHEDULED_COMPACTION, FINISHED_COMPACTION].map((name) => {
    const bytes = database.get("meta", name);
    return bytes === null ? 0 : checkRevision(decodeRevision(bytes).main);
  });
}

function checkRevision(main: number): number {
  if (main <= REVISION_MAX) return main;
  throw new UnsupportedFile(`its revision ${main} is above the limit of ${REVISION_MAX}`);
}

function readLeases(database: BoltReader, warn: (message: string) => void): readonly ImageLease[] {
  const leases: ImageLease[] = [];
  let changed = 0;
  for (const { key, value } of database.entries("lease")) {
    const { ID, TTL } = decodeRecord("Lease", value);
    const id = fromEtcdLease(ID);
    if (id === NO_LEASE || compareBytes(key, encodeU64(id)) !== 0)
      damaged("a lease has a wrong ID");
    const ttlMs = Math.min(Math.max(TTL * 1000, LEASE_TTL_MS_MIN), LEASE_TTL_MS_MAX);
    if (ttlMs !== TTL * 1000) changed++;
    if (leases.push({ id, ttlMs }) > LEASES_MAX) {
      throw new UnsupportedFile(`it has more leases than the limit of ${LEASES_MAX}`);
    }
  }
  if (changed > 0) warn(`leases whose TTL is raised or lowered to Balsa's limit: ${changed}`);
  return leases;
}

function readVersion({ isTombstone, main }: RevisionKey, entry: BoltEntry): ImageVersion {
  const record = decode("KeyValue", entry.value);
  const { create_revision: created, mod_revision: modified, value, version } = record;
  const isValidPut = modified === main && created > 1 && created <= main && version > 0;
  if (
    main < 2 ||
    record.key.length === 0 ||
    !(isTombstone || isValidPut) ||
    version > REVISION_MAX
  ) {
    damaged(`a change of revision ${main} is malformed`);
  }
  const key = readLatin1(record.key, 0, record.key.length) as Key;
  if (key.length > KEY_BYTES_MAX) tooLarge(key, `has ${key.length}`, KEY_BYTES_MAX);
  const { requestBytesMax } = REQUEST_LIMIT_CEILINGS;
  if (value.length > requestBytesMax)
    tooLarge(key, `has a value of ${value.length}`, requestBytesMax);
  return {
    key,
    value: isTombstone ? null : value,
    createRevision: fromEtcdRevision(isTombstone ? main : created),
    modRevision: fromEtcdRevision(main),
    version,
    lease: fromEtcdLease(record.lease),
  };
}

function tooLarge(key: Key, size: string, limit: number): never {
  const shown = escapeControls((textOfKey(key) ?? key).slice(0, SHOWN_LENGTH));
  throw new UnsupportedFile(
    `the key "${shown}${key.length > SHOWN_LENGTH ? "…" : ""}" ${size} bytes, and the limit is ` +
      `${limit}; remove it from etcd, compact the history past that, and save a new snapshot`,
  );
}
