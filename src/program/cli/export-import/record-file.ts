/** The input of an import. It keeps only the position of each record, and parses it on demand. */
import { createCollector } from "../../../platform/memory";
import { readLines, toUtf8 } from "./lines";
import { findObjects } from "./objects";
import { type ImportRecord, parseRecord } from "./records";

const CLOSING_BRACE = "}".charCodeAt(0);

export class RecordFile {
  readonly #bytes: Buffer;
  readonly #starts: number[] = [];
  readonly #lines: number[] = [];
  readonly #collect = createCollector();

  constructor(file: Buffer) {
    this.#bytes = toUtf8(file);
  }

  /** The number of records that `scan` has found. */
  get count(): number {
    return this.#starts.length;
  }

  /** Yields all records, once. Throws a `UsageError` that names the line of an invalid one. */
  *scan(): Generator<ImportRecord> {
    for (const object of findObjects(readLines(this.#bytes))) {
      this.#starts.push(object.start);
      this.#lines.push(object.line);
      this.#collect(object.text.length);
      yield parseRecord(object);
    }
  }

  /** Parses a record again, after the scan. */
  read(index: number): ImportRecord {
    const [start, end] = this.#rangeOf(index);
    const source = this.#bytes.toString("utf8", start, end);
    // The scan drops a byte order mark at the start of any line.
    const text = source.includes("\ufeff")
      ? Array.from(readLines(Buffer.from(source)), (line) => line.text).join("\n")
      : source;
    this.#collect(text.length);
    return parseRecord({ line: this.lineOf(index), start, offset: 0, text });
  }

  lineOf(index: number): number {
    return this.#lines[index] ?? 0;
  }

  /** The size of a record in the file, which exceeds that of its key and value. */
  bytesOf(index: number): number {
    const [start, end] = this.#rangeOf(index);
    return end - start;
  }

  /** A record ends with the last brace before the next one. */
  #rangeOf(index: number): [start: number, end: number] {
    const next = this.#starts[index + 1] ?? this.#bytes.length;
    return [this.#starts[index] ?? next, this.#bytes.lastIndexOf(CLOSING_BRACE, next - 1) + 1];
  }
}
