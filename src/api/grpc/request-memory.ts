/**
 * Reserves memory for the large request messages of one call, so that many calls together cannot
 * exceed the server's budget. For a message of 1 MiB:
 *
 * 1. Its prefix arrives and announces the size. `mayReceiveRest` requests 1 MiB and returns false,
 *    so the call does not extend its HTTP/2 window, and the client has to pause.
 * 2. The budget grants the memory, and the call resumes. `mayReceiveRest` now returns true.
 * 3. The rest arrives. The call runs `release` when it no longer needs the message.
 *
 * The prefix of a compressed message does not show its real size: see `takeCompressed`.
 */
import type { CallContext, MessageMemory, Reservation } from "./calls";
import type { MessageReader } from "./message-stream";

export interface ReceivingCall extends CallContext {
  /** Whether the call has finished or was aborted. */
  readonly isOver: boolean;
  onMemoryGranted(): void;
}

export class RequestMemory {
  #reservation: Reservation | undefined;
  #reservedBytes = 0;
  #isWaiting = false;

  constructor(
    private readonly budget: MessageMemory,
    private readonly reader: MessageReader,
    private readonly call: ReceivingCall,
  ) {}

  get reservation(): Reservation | undefined {
    return this.#reservation;
  }

  /** Returns whether the incomplete message has its memory. If not, it requests the memory. */
  mayReceiveRest(): boolean {
    if (this.#reservation === undefined) {
      if (!this.#isWaiting) this.#reserve(this.reader.messageBytes);
      return false;
    }
    this.#awaitClient();
    return true;
  }

  /**
   * Decompresses the next message, or returns null if it must wait for memory. A message that turns
   * out to be large reserves `messageBytesMax`, because the size in gzip's trailer may be false.
   * The call releases the excess right after decompression.
   */
  takeCompressed(messageBytesMax: number): Uint8Array | null {
    if (this.#reservedBytes === messageBytesMax) return this.reader.take();
    if (this.#isWaiting) return null;
    const smallMessage = this.reader.take(this.budget.smallBytesMax);
    if (smallMessage === null) this.#reserve(messageBytesMax);
    return smallMessage;
  }

  release(): void {
    this.#reservation?.();
    this.#reservation = undefined;
    this.#reservedBytes = 0;
  }

  /** Requests memory for the next message. It replaces any current reservation. */
  #reserve(bytes: number): void {
    const { budget, call, reader } = this;
    const takenBefore = reader.taken;
    const onGranted = (reservation: Reservation): void => {
      this.#isWaiting = false;
      this.#reservation = reservation;
      this.#reservedBytes = bytes;
      // A message that fits into the current window arrives without waiting for its memory.
      const isDelivered = reader.taken > takenBefore;
      if (call.isOver || isDelivered) this.release();
      else this.#awaitClient();
      call.onMemoryGranted();
    };
    const isGrowing = this.#reservation !== undefined;
    this.release();
    this.#isWaiting = true;
    budget.reserve(bytes, call, isGrowing).then(onGranted, (error) => this.#abort(error));
  }

  /** Lets the budget abort the call if its client holds the memory but stops sending. */
  #awaitClient(): void {
    this.#reservation?.awaitClient?.((error) => this.#abort(error));
  }

  #abort(error: unknown): void {
    this.call.abort(this.budget.toStatus(error));
  }
}
