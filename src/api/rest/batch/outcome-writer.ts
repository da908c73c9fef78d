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

export class OutcomeWriter {
  readonly #clock: Clock;
  readonly #small: Completed[] = [];
  /** Large outcomes hold a share of the memory budget. Small ones overtake them. */
  readonly #large: Completed[] = [];
  #running: number;
  /** Frees the memory of the large outcome that was written last. */
  #releaseWritten: Release | undefined;
  /** The rest of the first large outcome, once a part of it has been written. */
  #unfinishedLine: Iterator<string, string> | null = null;
  #writer: BodyWriter | null = null;
  #isClosed = false;
  #onCompleted: (() => void) | null = null;

  constructor(operations: number, clock: Clock) {
    this.#running = operations;
    this.#clock = clock;
  }

  add(position: number, outcome: Outcome): void {
    this.#running -= 1;
    if (this.#isClosed) outcome.release?.();
    else (outcome.release === undefined ? this.#small : this.#large).push({ position, outcome });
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
    if (this.#isDone) return first;
    const writer: BodyWriter = new BodyWriter({
      bufferBytes: 1,
      pull: () => this.#writeNext(writer),
      release: () => this.#close(),
    });
    this.#writer = writer;
    this.#awaitClient(writer);
    if (first !== "") writer.write(utf8Bytes(first));
    return writer.body;
  }

  get #isDone(): boolean {
    return this.#running === 0 && !this.#hasUnsent;
  }

  get #hasUnsent(): boolean {
    return this.#small.length > 0 || this.#large.length > 0;
  }

  /** Resolves when all operations have completed, or at the end of a turn in which some have. */
  #whenReady(): Promise<void> {
    return new Promise((resolve) => {
      let isScheduled = false;
      this.#onCompleted = () => {
        if (this.#running === 0) return resolve();
        if (isScheduled || !this.#hasUnsent) return;
        isScheduled = true;
        this.#clock.defer(resolve);
      };
      this.#onCompleted();
    });
  }

  /** Writes one chunk per turn, so that a large response does not block the node. */
  async #writeNext(writer: BodyWriter): Promise<void> {
    this.#releaseWritten?.();
    this.#releaseWritten = undefined;
    this.#awaitClient(writer);
    await (this.#hasUnsent ? nextTurn(this.#clock) : this.#whenReady());
    if (writer.isClosed) return;
    const small = this.#unfinishedLine === null ? this.#takeSmall() : "";
    const bytes = utf8Bytes(small || this.#takeLarge());
    if (this.#isDone) writer.end(bytes);
    else writer.write(bytes);
  }

  /** The large outcomes wait for the same client, so its progress counts for all of them. */
  #awaitClient({ abort }: BodyWriter): void {
    for (const { outcome } of this.#large) outcome.release?.awaitClient?.(abort);
  }

  #takeSmall(): string {
    let text = "";
    let taken = 0;
    for (const completed of this.#small) {
      if (text.length >= CHUNK_LENGTH) break;
      text += lineOf(completed);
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
      this.#releaseWritten = this.#large.shift()?.outcome.release;
      break;
    }
    return text;
  }

  #close(): void {
    this.#isClosed = true;
    this.#releaseWritten?.();
    for (const { outcome } of this.#large.splice(0)) outcome.release?.();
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
