/**
 * An extra bucket in the snapshots that Balsa writes. It lets `balsa restore` treat such a file as
 * a backup, with the accounts that etcd cannot express. etcd ignores the bucket but keeps it, so it
 * counts only while nothing has changed the file.
 */
import { latin1Bytes, readUtf8, utf8Bytes } from "../../../base/bytes";
import { escapeControls } from "../../../base/control-characters";
import { decodeAccess, encodeAccess } from "../../../codec/access";
import { ByteReader } from "../../../codec/byte-reader";
import { ByteWriter } from "../../../codec/byte-writer";
import type { StoreImage } from "../../../model/store-image";
import type { BoltReader } from "./bolt-reader";
import { type BoltBuckets, WRITTEN_TRANSACTION } from "./bolt-writer";

export const BALSA_BUCKET = "balsa";
/** Its value is the cluster time, followed by the accounts as in snapshot format 6. */
const KEY = "origin-6";
/** Its value has one line for each note. Earlier releases neither write nor read it. */
const NOTES_KEY = "notes";
const NOTES_BYTES_MAX = 64 * 1024;

type Origin = Pick<StoreImage, "access" | "notes" | "timeMs">;

export function createBalsaBucket({ access, notes = [], timeMs }: Origin): BoltBuckets {
  if (timeMs === null) return {};
  const value = new ByteWriter().f64(timeMs).append(encodeAccess(access)).take();
  const entries = [
    { key: latin1Bytes(NOTES_KEY), value: utf8Bytes(notes.join("\n")) },
    { key: latin1Bytes(KEY), value },
  ];
  return { [BALSA_BUCKET]: () => entries };
}

/** Returns null for a file that etcd has written or changed. Throws `MalformedError`. */
export function readBalsaBucket(database: BoltReader): Required<Origin> | null {
  const value =
    database.transaction === WRITTEN_TRANSACTION ? database.get(BALSA_BUCKET, KEY) : null;
  if (value === null) return null;
  const reader = new ByteReader("snapshot", value);
  const timeMs = reader.f64();
  if (!(Math.abs(timeMs) < 2 ** 50)) reader.fail("its time is invalid");
  const text = database.get(BALSA_BUCKET, NOTES_KEY)?.subarray(0, NOTES_BYTES_MAX);
  const notes = text?.length ? readUtf8(text).split("\n").map(escapeControls) : [];
  return { timeMs, notes, access: decodeAccess(value.subarray(reader.position)) };
}
