/** The input of an import. It keeps only the position of each record, and parses it on demand. */
import { createCollector } from "../../../platform/memory";
import { readLines, toUtf8 } from "./lines";
import { findObjects } from "./objects";
import { type ImportRecord, parseRecord } from "./records";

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
    const [object] = findObjects(readLines(this.#source(index)));
    if (object === undefined) throw new RangeError(`there is no record ${index}`);
    this.#collect(object.text.length);
    return parseRecord({ ...object, line: this.lineOf(index) });
  }

  lineOf(index: number): number {
    return this.#lines[index] ?? 0;
  }

  /** The size of a record in the file, which exceeds that of its key and value. */
  bytesOf(index: number): number {
    return this.#source(index).length;
  }

  #source(index: number): Buffer {
    return this.#bytes.subarray(this.#starts[index], this.#starts[index + 1]);
  }
}
