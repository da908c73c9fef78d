/**
 * The file in which a node remembers when revisions were written: a list of fixed-size records. It
 * is never synced, and reading stops at the first damaged record. Earlier releases ignore it.
 */
import { ByteReader } from "../../codec/byte-reader";
import { ByteWriter, RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import type { File, FileSystem } from "../ports";
import { temporaryName } from "./data-files";

/** Consecutive revisions that were written at about the same time. */
export interface RevisionSpan {
  readonly first: number;
  last: number;
  /** The timestamp of the entry of `first`, in cluster time and in wall time. */
  readonly clusterMs: number;
  readonly wallMs: number;
}

export const REVISION_TIMES_FILE = "revision-times";
const RECORD_BYTES = RECORD_HEADER_BYTES + 4 * 8;

/** Every method passes I/O errors on to the caller. */
export class RevisionTimesFile {
  constructor(private readonly files: FileSystem) {}

  read(): RevisionSpan[] {
    const bytes = this.#withFile(REVISION_TIMES_FILE, (file) => file.read(0, file.size()));
    const reader = new ByteReader("entry", bytes);
    const spans: RevisionSpan[] = [];
    while (!reader.isAtEnd && reader.checkRecord(reader.position) === "intact") {
      if (reader.recordEnd(reader.position) !== reader.position + RECORD_BYTES) break;
      reader.skip(RECORD_HEADER_BYTES);
      const [first, last] = [reader.f64(), reader.f64()];
      // Records behind a damaged one remain in the file when it is overwritten.
      if (first <= (spans.at(-1)?.last ?? 0)) break;
      spans.push({ first, last, clusterMs: reader.f64(), wallMs: reader.f64() });
    }
    return spans;
  }

  /** Overwrites or appends the spans from position `from` on. */
  update(spans: readonly RevisionSpan[], from: number): void {
    const bytes = encode(spans.slice(from));
    this.#withFile(REVISION_TIMES_FILE, (file) => file.write(from * RECORD_BYTES, bytes));
  }

  replace(spans: readonly RevisionSpan[]): void {
    const temporary = temporaryName(REVISION_TIMES_FILE);
    if (this.files.exists(temporary)) this.files.remove(temporary);
    this.#withFile(temporary, (file) => file.write(0, encode(spans)));
    this.files.rename(temporary, REVISION_TIMES_FILE);
  }

  #withFile<Result>(name: string, work: (file: File) => Result): Result {
    const file = this.files.open(name, { create: true });
    try {
      return work(file);
    } finally {
      file.close();
    }
  }
}

function encode(spans: readonly RevisionSpan[]): Uint8Array {
  const writer = new ByteWriter(spans.length * RECORD_BYTES);
  for (const { clusterMs, first, last, wallMs } of spans) {
    const start = writer.beginRecord();
    writer.f64(first).f64(last).f64(clusterMs).f64(wallMs).endRecord(start);
  }
  return writer.take();
}
