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
    if (offset > this.#offset) return true;
    const { byteLength, checksum } = this.#info;
    const endOffset = byteLength - END_BYTES;
    const unseen = chunk.subarray(this.#offset - offset);
    const body = unseen.subarray(0, Math.max(0, endOffset - this.#offset));
    if (body.length > 0) this.#checksum = crc32(body, this.#checksum);
    this.#endRecord.set(unseen.subarray(body.length), Math.max(0, this.#offset - endOffset));
    this.#offset += unseen.length;
    if (this.#offset < byteLength) return true;
    const isIntact = this.#checksum === checksum && readEnd(this.#endRecord)?.checksum === checksum;
    this.#offset = 0;
    this.#checksum = 0;
    return isIntact;
  }
}
