/**
 * Collects a large protobuf message front to back. Its length, and that of each nested message,
 * must be sent before the contents. A first pass therefore measures them, and a second one produces
 * the chunks. A message of up to 4 MiB without nested ones keeps its bytes from the first pass.
 */
import type { Sliced } from "../../base/sliced";
import { Writer } from "./wire";

/** A chunk ends at this size, or after `CHUNK_PIECES_MAX` values. */
const CHUNK_BYTES = 256 * 1024;
const CHUNK_PIECES_MAX = 1024;
/** The first pass keeps up to this many bytes, or one chunk if no budget counts them. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

export class ChunkWriter {
  /** Holds the next value with its tag until `appendPiece`. */
  readonly piece = new Writer();
  byteLength = 0;
  /** The lengths of the nested messages, in the order in which they begin. */
  readonly #lengths: number[];
  readonly #isFirstPass: boolean;
  readonly #keptBytesMax: number;
  #nestedCount = 0;
  /** The finished chunks. null if this pass only measures. */
  #chunks: Uint8Array[] | null = [];
  #buffer = new Uint8Array(0);
  #bufferedBytes = 0;
  #bufferedPieces = 0;

  /** The second pass is given the `lengths` that the first one has measured. */
  constructor(lengths?: number[], hasMemory = true) {
    this.#keptBytesMax = hasMemory ? KEPT_BYTES_MAX : CHUNK_BYTES;
    this.#lengths = lengths ?? [];
    this.#isFirstPass = lengths === undefined;
  }

  /** Returns the size of the piece. */
  appendPiece(): number {
    const { length } = this.piece;
    this.byteLength += length;
    if (this.#isFirstPass && this.byteLength > this.#keptBytesMax) this.#chunks = null;
    if (this.#chunks === null) {
      this.piece.discard();
      return length;
    }
    const isFull = this.#bufferedBytes + length > this.#buffer.length;
    if (isFull || this.#bufferedPieces >= CHUNK_PIECES_MAX) this.#endChunk();
    if (length > this.#buffer.length) this.#buffer = new Uint8Array(Math.max(length, CHUNK_BYTES));
    this.piece.moveTo(this.#buffer, this.#bufferedBytes);
    this.#bufferedBytes += length;
    this.#bufferedPieces++;
    return length;
  }

  /** Begins a nested message. Returns the function that ends it. */
  beginNested(tag: number): () => void {
    const index = this.#nestedCount++;
    const appendHeader = () => {
      // `piece` is written backward, so the tag ends up before the length.
      this.piece.number(this.#lengths[index] ?? 0);
      this.piece.number(tag);
      this.appendPiece();
    };
    if (!this.#isFirstPass) {
      appendHeader();
      return () => {};
    }
    this.#chunks = null;
    const start = this.byteLength;
    return () => {
      this.#lengths[index] = this.byteLength - start;
      appendHeader();
    };
  }

  /** Call this after the first pass. `write` runs the second one, if that is needed. */
  *chunks(write: (out: ChunkWriter) => Sliced<void>): Generator<Uint8Array, void> {
    const out = this.#chunks === null ? new ChunkWriter(this.#lengths) : this;
    const finished = out.#chunks ?? [];
    if (out !== this) {
      for (const _ of write(out)) if (finished.length > 0) yield* finished.splice(0);
    }
    out.#endChunk();
    yield* finished.splice(0);
  }

  #endChunk(): void {
    if (this.#bufferedBytes === 0) return;
    this.#chunks?.push(this.#buffer.subarray(0, this.#bufferedBytes));
    this.#buffer = this.#buffer.subarray(this.#bufferedBytes);
    this.#bufferedBytes = 0;
    this.#bufferedPieces = 0;
  }
}
