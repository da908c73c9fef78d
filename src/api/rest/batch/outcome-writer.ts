/** Sends the outcomes of a batch as they complete, so that no operation waits for another. */

import type { Clock } from "../../../actors/runtime/clock";
import { utf8Bytes } from "../../../base/bytes";
import { BodyWriter } from "../../../base/streams";
import { CHUNK_LENGTH } from "../../../model/limits";
import type { Release } from "../../../model/shares";
import { nextTurn } from "../http/streams";
import type { Outcome } from "./operations";

interface Completed {
  readonly position: number;
  readonly outcome: Outcome;
}

/** The hooks of a batch that stays open. */
export interface WriteListener {
  /** Returns the lines to send before the next outcomes. */
  preface(): string;
  onWritten(): void;
  onClosed(): void;
}

export class OutcomeWriter {
  readonly #clock: Clock;
  readonly #small: Completed[] = [];
  /** Large outcomes are written in chunks. Small and medium ones overtake them. */
  readonly #large: Completed[] = [];
  /** Lines that are no outcomes. Equal ones are sent only once. */
  readonly #lines = new Set<string>();
  #running = 0;
  /** Null for as long as further operations can start. */
  #lastLine: string | null = null;
  #listener: WriteListener | null = null;
  /** The memory of the outcomes in the chunk that was written last. */
  readonly #written: Release[] = [];
  /** The rest of the first large outcome, once a part of it has been written. */
  #unfinishedLine: Iterator<string, string> | null = null;
  #writer: BodyWriter | null = null;
  #isClosed = false;
  #onCompleted: (() => void) | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The operations whose outcomes have not been written. */
  get pending(): number {
    return this.#running + this.#small.length + this.#large.length;
  }

  /** Whether outcomes wait for a client that has not taken the previous chunk. */
  get isBlocked(): boolean {
    return this.#hasUnsent && this.#writer?.isWritable === false;
  }

  get hasSmallUnsent(): boolean {
    return this.#small.length > 0;
  }

  /** Announces operations, each of which must lead to a call of `add`. */
  expect(operations: number): void {
    this.#running += operations;
  }

  /** Ends the response with `lastLine`, after the outcomes of all announced operations. */
  end(lastLine = ""): void {
    this.#lastLine = lastLine;
    this.#onCompleted?.();
  }

  abort(): void {
    this.#writer?.abort();
  }

  addLine(line: string): void {
    this.#lines.add(line);
    this.#onCompleted?.();
  }

  add(position: number, outcome: Outcome): void {
    this.#running -= 1;
    const isLarge = outcome.release !== undefined && !outcome.release.isMedium;
    if (this.#isClosed) outcome.release?.();
    else (isLarge ? this.#large : this.#small).push({ position, outcome });
    if (this.#writer !== null) outcome.release?.awaitClient?.(this.#writer.abort);
    this.#onCompleted?.();
  }

  /**
   * Resolves with the response body once the first outcomes are known. Usually all operations
   * complete in the same turn of the event loop, and the body is then a string, which is cheaper.
   */
  async body(): Promise<string | ReadableStream<Uint8Array>> {
    await this.#whenReady();
    const first = this.#takeSmall();
    if (this.#isDone) {
      this.#releaseWritten();
      return first;
    }
    const body = this.stream();
    if (first !== "") this.#writer?.write(utf8Bytes(first));
    return body;
  }

  /** Returns the response body without waiting for an outcome. */
  stream(listener: WriteListener | null = null): ReadableStream<Uint8Array> {
    this.#listener = listener;
    const writer: BodyWriter = new BodyWriter({
      bufferBytes: 1,
      pull: () => this.#writeNext(writer),
      release: () => this.#close(),
    });
    this.#writer = writer;
    this.#awaitClient(writer);
    return writer.body;
  }

  get #isDone(): boolean {
    return this.#lastLine !== null && this.#running === 0 && !this.#hasUnsent;
  }

  get #hasUnsent(): boolean {
    return this.#small.length > 0 || this.#large.length > 0 || this.#lines.size > 0;
  }

  /** Resolves when all operations have completed, or at the end of a turn in which some have. */
  #whenReady(): Promise<void> {
    return new Promise((resolve) => {
      let isScheduled = false;
      this.#onCompleted = () => {
        if (this.#running === 0 && (this.#hasUnsent || this.#isDone)) return resolve();
        if (isScheduled || !this.#hasUnsent) return;
        isScheduled = true;
        this.#clock.defer(resolve);
      };
      this.#onCompleted();
    });
  }

  /** Writes one chunk per turn, so that a large response does not block the node. */
  async #writeNext(writer: BodyWriter): Promise<void> {
    this.#awaitClient(writer);
    if (writer.writeRest()) return;
    this.#releaseWritten();
    await (this.#hasUnsent ? nextTurn(this.#clock) : this.#whenReady());
    if (writer.isClosed) return;
    const small = this.#unfinishedLine === null ? this.#takeSmall() : "";
    const text = small || this.#takeLarge();
    if (this.#isDone) writer.end(utf8Bytes(text + this.#lastLine));
    else writer.writeInParts(utf8Bytes(text));
    this.#listener?.onWritten();
  }

  #releaseWritten(): void {
    if (this.#written.length > 0) for (const release of this.#written.splice(0)) release();
  }

  /** The outcomes wait for the same client, so its progress counts for all of them. */
  #awaitClient({ abort }: BodyWriter): void {
    for (const release of this.#written) release.awaitClient?.(abort);
    for (const { outcome } of this.#small) outcome.release?.awaitClient?.(abort);
    for (const { outcome } of this.#large) outcome.release?.awaitClient?.(abort);
  }

  #takeSmall(): string {
    let text = "";
    if (this.#lines.size > 0) {
      text = [...this.#lines].join("");
      this.#lines.clear();
    }
    text += this.#listener?.preface() ?? "";
    let taken = 0;
    for (const completed of this.#small) {
      if (text.length >= CHUNK_LENGTH) break;
      text += lineOf(completed);
      if (completed.outcome.release) this.#written.push(completed.outcome.release);
      taken += 1;
    }
    this.#small.splice(0, taken);
    return text;
  }

  /** Returns the next chunk of the first large outcome. */
  #takeLarge(): string {
    const [completed] = this.#large;
    if (completed === undefined) return "";
    this.#unfinishedLine ??= piecesOf(completed);
    let text = "";
    while (text.length < CHUNK_LENGTH) {
      const piece = this.#unfinishedLine.next();
      text += piece.value;
      if (!piece.done) continue;
      this.#unfinishedLine = null;
      this.#large.shift();
      if (completed.outcome.release) this.#written.push(completed.outcome.release);
      break;
    }
    return text;
  }

  #close(): void {
    this.#isClosed = true;
    this.#releaseWritten();
    for (const { outcome } of this.#small) outcome.release?.();
    for (const { outcome } of this.#large.splice(0)) outcome.release?.();
    this.#listener?.onClosed();
  }
}

const lineStart = ({ position, outcome: { fields = "", status } }: Completed): string =>
  `{"position":${position},"status":${status},${fields}"body":`;

const lineOf = (completed: Completed): string =>
  `${lineStart(completed)}${completed.outcome.body()}}\n`;

/** Yields the pieces of a line, and returns the last one. */
function* piecesOf(completed: Completed): Generator<string, string> {
  const { pieces } = completed.outcome;
  if (pieces === undefined) return lineOf(completed);
  yield lineStart(completed);
  yield* pieces();
  return "}\n";
}
