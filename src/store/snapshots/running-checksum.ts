import { crc32 } from "../../base/crc32";
import type { SnapshotInfo } from "../../model/types";
import { END_BYTES, readEnd } from "./snapshot-format";

/**
 * Verifies a snapshot file from the chunks that are read for peers, so that it needs no pass of its
 * own. Chunks may repeat, overlap or skip ahead. A peer that rejects the file requests all of it
 * again, so damage is found during that transfer at the latest.
 */
export class RunningChecksum {
  readonly #info: SnapshotInfo;
  readonly #endRecord = new Uint8Array(END_BYTES);
  /** The bytes before this offset are in `#checksum` or `#endRecord`. */
  #offset = 0;
  #checksum = 0;

  constructor(info: SnapshotInfo) {
    this.#info = info;
  }

  /** Returns false if this chunk completes a pass over a damaged file. */
  add(offset: number, chunk: Uint8Array): boolean {
    const leavesGap = offset > this.#offset;
    if (leavesGap) return true;
    const { byteLength, checksum } = this.#info;
    // The file is a body, followed by an end record that has the checksum of that body.
    const bodyBytes = byteLength - END_BYTES;
    const unseen = chunk.subarray(this.#offset - offset);
    const body = unseen.subarray(0, Math.max(0, bodyBytes - this.#offset));
    if (body.length > 0) this.#checksum = crc32(body, this.#checksum);
    const endRecordBytesSeen = Math.max(0, this.#offset - bodyBytes);
    this.#endRecord.set(unseen.subarray(body.length), endRecordBytesSeen);
    this.#offset += unseen.length;
    if (this.#offset < byteLength) return true;

    const isIntact = this.#checksum === checksum && readEnd(this.#endRecord)?.checksum === checksum;
    this.#offset = 0;
    this.#checksum = 0;
    return isIntact;
  }
}
