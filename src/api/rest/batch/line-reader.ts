/** Splits the body of a batch stream into groups of lines, as they arrive. */

import { concatBytes } from "../../../base/bytes";
import { decodeStrictly } from "../../../base/text";
import { invalidRequest, refused } from "../../../model/errors";
import { BATCH_OPERATIONS_MAX, BATCH_STREAM_LINE_BYTES_MAX } from "../../../model/limits";

const LINE_FEED = 0x0a;
const NO_BYTES: Uint8Array = new Uint8Array();
const NOT_BLANK = /[^ \t\r]/;

export interface LineGroup {
  /** The lines that are not blank. */
  readonly lines: string[];
  bytes: number;
  blankLines: number;
}

export class LineReader {
  #chunk = NO_BYTES;
  #offset = 0;
  /** The start of a line that earlier chunks have left incomplete. */
  #partial: Uint8Array[] = [];
  #partialBytes = 0;

  /** Call it only after `take` has returned null. At the end of the body, pass null. */
  feed(chunk: Uint8Array | null): void {
    this.#chunk = chunk ?? (this.#partialBytes > 0 ? Uint8Array.of(LINE_FEED) : NO_BYTES);
    this.#offset = 0;
  }

  /**
   * Returns the next complete lines, or null. Together they are no larger than one line may be.
   * Throws at a line that is too long or not UTF-8, once the lines before it have been returned.
   */
  take(): LineGroup | null {
    const group: LineGroup = { lines: [], bytes: 0, blankLines: 0 };
    for (
      let count = 0;
      count < BATCH_OPERATIONS_MAX && this.#offset < this.#chunk.length;
      count++
    ) {
      const feedAt = this.#chunk.indexOf(LINE_FEED, this.#offset);
      const part = this.#chunk.subarray(this.#offset, feedAt < 0 ? undefined : feedAt);
      const bytes = this.#partialBytes + part.length;
      if (group.bytes + bytes > BATCH_STREAM_LINE_BYTES_MAX) {
        if (group.bytes > 0) break;
        const limit = BATCH_STREAM_LINE_BYTES_MAX;
        throw refused("too_large", `a line of the stream has more than ${limit} bytes`, { limit });
      }
      if (feedAt < 0) {
        this.#partial.push(part);
        this.#partialBytes = bytes;
        this.feed(NO_BYTES);
        break;
      }
      const whole = this.#partialBytes > 0 ? concatBytes([...this.#partial, part]) : part;
      const line = decodeStrictly(whole);
      if (line === null) {
        if (group.bytes > 0) break;
        throw invalidRequest("a line of the stream is not well-formed UTF-8");
      }
      if (this.#partialBytes > 0) [this.#partial, this.#partialBytes] = [[], 0];
      this.#offset = feedAt + 1;
      group.bytes += bytes + 1;
      if (NOT_BLANK.test(line)) group.lines.push(line);
      else group.blankLines++;
    }
    return group.bytes > 0 ? group : null;
  }
}
