/**
 * An extra bucket in the snapshots that Balsa writes. It lets `balsa restore` treat such a file as
 * a backup, with the accounts that etcd cannot express. etcd ignores the bucket but keeps it, so it
 * counts only while nothing has changed the file.
 */
import { latin1Bytes } from "../../base/bytes";
import { decodeAccess, encodeAccess } from "../../codec/access";
import { ByteReader } from "../../codec/byte-reader";
import { ByteWriter } from "../../codec/byte-writer";
import type { StoreImage } from "../../model/store-image";
import type { BoltReader } from "./bolt-reader";
import { type BoltBuckets, WRITTEN_TRANSACTION } from "./bolt-writer";

const BUCKET = "balsa";
/** Its value is the cluster time, followed by the accounts as in snapshot format 6. */
const KEY = "origin-6";

type Origin = Pick<StoreImage, "access" | "timeMs">;

export function createBalsaBucket({ access, timeMs }: Origin): BoltBuckets {
  if (timeMs === null) return {};
  const value = new ByteWriter().f64(timeMs).append(encodeAccess(access)).take();
  return { [BUCKET]: () => [{ key: latin1Bytes(KEY), value }] };
}

/** Returns null for a file that etcd has written or changed. Throws `MalformedError`. */
export function readBalsaBucket(database: BoltReader): Origin | null {
  const value = database.transaction === WRITTEN_TRANSACTION ? database.get(BUCKET, KEY) : null;
  if (value === null) return null;
  const reader = new ByteReader("snapshot", value);
  const timeMs = reader.f64();
  if (!(Math.abs(timeMs) < 2 ** 50)) reader.fail("its time is invalid");
  return { timeMs, access: decodeAccess(value.subarray(reader.position)) };
}
