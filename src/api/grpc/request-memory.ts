/**
 * Reserves memory for the request messages of one call, so that many calls together cannot exceed
 * the server's budget. For a message of 1 MiB:
 *
 * 1. Its prefix arrives and announces the size. `mayReceiveRest` requests 1 MiB and returns false,
 *    so the call does not extend its HTTP/2 window, and the client has to pause.
 * 2. The budget grants the memory, and the call resumes. `mayReceiveRest` now returns true.
 * 3. The rest arrives. The call runs `release` when it no longer needs the message.
 *
 * A medium message usually gets its memory at once. One that has arrived within the initial window
 * stays undecoded until it does. The prefix of a compressed message does not show its real size:
 * see `#takeCompressed`.
 *
 * This cannot deadlock: a message gets all its memory in one step, and then a window for all of it.
 * If its client stops sending, the budget aborts the call in favor of one that waits.
 */
import type { CallContext, MessageMemory, Reservation } from "./calls";
import type { Http2Stream } from "./h2/stream";
import type { MessageReader } from "./message-stream";

export interface ReceivingCall extends CallContext {
  /** Whether the call has finished or was aborted. */
  readonly isOver: boolean;
  /** Messages up to this size need no reservation. */
  readonly uncountedBytesMax: number;
  onMemoryGranted(): void;
}

export class RequestMemory {
  #reservation: Reservation | undefined;
  #reservedBytes = 0;

  constructor(
    private readonly budget: MessageMemory,
    private readonly reader: MessageReader,
    private readonly call: ReceivingCall,
    private readonly stream: Http2Stream,
  ) {}

  get reservation(): Reservation | undefined {
    return this.#reservation;
  }

  /** Returns whether the incomplete message has its memory. If not, it requests the memory. */
  mayReceiveRest(): boolean {
    const { budget, reader } = this;
    // A compressed message gets enough to expand to any medium size.
    const bytesMin = reader.mayBeCompressed ? budget.smallBytesMax : 0;
    if (!this.#ensure(Math.max(bytesMin, reader.messageBytes))) return false;
    this.stream.uploads.report(this.#awaitClient);
    return true;
  }

  /** Returns the next complete message, or null if it must wait for memory. */
  take(messageBytesMax: number): Uint8Array | null {
    const { call, reader } = this;
    if (reader.isCompressed) return this.#takeCompressed(messageBytesMax);
    // The initial window bounds what a streaming call receives without memory.
    const isCounted = call.uncountedBytesMax < this.budget.smallBytesMax;
    return !isCounted || this.#ensure(reader.nextBytes) ? reader.take() : null;
  }

  /** The call no longer waits for its client, so the budget must not abort it as stalled. */
  onReceived(): void {
    this.stream.uploads.delete(this.#awaitClient);
    this.#reservation?.awaitClient?.(null);
  }

  release(): void {
    this.stream.uploads.delete(this.#awaitClient);
    this.#reservation?.();
    this.#reservation = undefined;
    this.#reservedBytes = 0;
  }

  /**
   * Tries the limits for uncounted, medium and large messages in turn, because the size in gzip's
   * trailer may be false. The call releases the excess right after decompression.
   */
  #takeCompressed(messageBytesMax: number): Uint8Array | null {
    const { budget, call, reader } = this;
    if (this.stream.isWaiting) return null;
    for (const bytes of [call.uncountedBytesMax, budget.smallBytesMax, messageBytesMax]) {
      if (bytes < this.#reservedBytes && bytes < messageBytesMax) continue;
      if (bytes > call.uncountedBytesMax && !this.#ensure(bytes)) return null;
      const message = reader.take(bytes);
      if (message !== null) return message;
    }
    return null;
  }

  /** Returns whether `bytes` are reserved. If not, it requests them. */
  #ensure(bytes: number): boolean {
    const { budget, call, stream } = this;
    if (this.#reservedBytes >= bytes) return true;
    if (stream.isWaiting) return false;
    const reservation = bytes <= budget.smallBytesMax ? budget.tryReserve(bytes, call) : null;
    if (reservation === null) {
      this.#reserve(bytes);
      return false;
    }
    this.#hold(reservation, bytes);
    stream.widenInitialWindow();
    return true;
  }

  /** Waits for memory for the next message. It replaces any current reservation. */
  #reserve(bytes: number): void {
    const { budget, call, reader, stream } = this;
    const takenBefore = reader.taken;
    const onGranted = (reservation: Reservation): void => {
      stream.setWaiting(false);
      this.#hold(reservation, bytes);
      // A message that fits into the window of a streaming call does not wait for its memory.
      if (call.isOver || reader.taken > takenBefore) this.release();
      call.onMemoryGranted();
    };
    // Waiting with a part of the same budget could deadlock. Medium messages have their own.
    const isGrowing = this.#reservedBytes > budget.smallBytesMax;
    if (isGrowing) this.release();
    this.onReceived();
    this.#reservation?.shrink?.(reader.bufferedBytes);
    stream.setWaiting(true);
    if (!isGrowing) reader.compact();
    const bufferedBytes = reader.bufferedBytes + Math.max(0, stream.receiveWindow);
    budget
      .reserve(bytes, call, isGrowing, bufferedBytes)
      .then(onGranted, (error) => this.#abort(error));
  }

  #hold(reservation: Reservation, bytes: number): void {
    this.release();
    this.#reservation = reservation;
    this.#reservedBytes = bytes;
    this.stream.uploads.report(this.#awaitClient);
  }

  /** Lets the budget abort the call if its client holds the memory but stops sending. */
  readonly #awaitClient = (): void => this.#reservation?.awaitClient?.(this.#abort);

  readonly #abort = (error: unknown): void => this.call.abort(this.budget.toStatus(error));
}
