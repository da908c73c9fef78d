/** What etcd 3.4 to 3.7 store in their bbolt file, and how a snapshot wraps that file. */
import { Protobuf } from "../../grpc/protobuf";
import { viewOf } from "./bolt-format";
import { damaged } from "./bolt-reader";

/** A snapshot is the database and its SHA-256. Only the size shows that the hash is there. */
export const HASH_BYTES = 32;
export const SIZE_UNIT_BYTES = 512;

/** Keys of the bucket `meta`. A compaction is scheduled first, and may be incomplete. */
export const SCHEDULED_COMPACTION = "scheduledCompactRev";
export const FINISHED_COMPACTION = "finishedCompactRev";

/** The records besides `KeyValue`. Source: `lease.proto` and `auth.proto` of etcd-io/etcd. */
const records = new Protobuf(
  {
    Lease: { ID: [1, "bigint64"], TTL: [2, "int64"] },
    User: {
      name: [1, "bytes"],
      password: [2, "bytes"],
      roles: [3, "repeated bytes"],
      options: [4, "UserOptions"],
    },
    UserOptions: { no_password: [1, "bool"] },
    Role: { name: [1, "bytes"], keyPermission: [2, "repeated Permission"] },
    Permission: { permType: [1, "uint32"], key: [2, "bytes"], range_end: [3, "bytes"] },
  },
  {},
);

interface Records {
  /** The TTL is in seconds. */
  Lease: { ID: bigint; TTL: number };
  User: {
    name: Uint8Array;
    password: Uint8Array;
    roles: readonly Uint8Array[];
    options: { no_password: boolean } | null;
  };
  Role: {
    name: Uint8Array;
    keyPermission: readonly { permType: number; key: Uint8Array; range_end: Uint8Array }[];
  };
}
export type EtcdRecord<Name extends keyof Records> = Readonly<Records[Name]>;

/** Bounds the objects that one damaged record can allocate. */
const NESTED_MAX = 100_000;

export const encodeRecord = <Name extends keyof Records>(name: Name, record: EtcdRecord<Name>) =>
  records.encode(name, record);
export const decodeRecord = <Name extends keyof Records>(name: Name, bytes: Uint8Array) =>
  records.decode(name, bytes, NESTED_MAX) as EtcdRecord<Name>;

/** Numbers in keys are big-endian, so that they sort correctly. */
export function encodeU64(value: number | bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  viewOf(bytes).setBigUint64(0, BigInt(value));
  return bytes;
}

/** A key of the bucket `key`: u64 main · "_" · u64 sub, and "t" for a deletion. */
export interface RevisionKey {
  readonly main: number;
  /** The position among the changes of one revision. */
  readonly sub: number;
  readonly isTombstone: boolean;
}

const REVISION_BYTES = 17;
const SEPARATOR = "_".charCodeAt(0);
const TOMBSTONE = "t".charCodeAt(0);

export function encodeRevision({ isTombstone, main, sub }: RevisionKey): Uint8Array {
  const bytes = new Uint8Array(REVISION_BYTES + (isTombstone ? 1 : 0));
  for (let at = 7, rest = main; rest > 0; at--, rest = Math.floor(rest / 256))
    bytes[at] = rest % 256;
  bytes[8] = SEPARATOR;
  for (let at = 16, rest = sub; rest > 0; at--, rest >>>= 8) bytes[at] = rest % 256;
  if (isTombstone) bytes[REVISION_BYTES] = TOMBSTONE;
  return bytes;
}

export function decodeRevision(bytes: Uint8Array): RevisionKey {
  const isTombstone = bytes[REVISION_BYTES] === TOMBSTONE;
  if (bytes.length !== REVISION_BYTES + (isTombstone ? 1 : 0) || bytes[8] !== SEPARATOR) {
    damaged("a revision is malformed");
  }
  const read = (start: number) =>
    bytes.subarray(start, start + 8).reduce((n, byte) => n * 256 + byte, 0);
  return { main: read(0), sub: read(9), isTombstone };
}
