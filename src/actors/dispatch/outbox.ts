/**
 * Holds outgoing Raft messages until the hard state (`currentTerm` and `votedFor`) is on disk.
 * Otherwise a node could send its vote, crash, and vote for another candidate in the same term.
 * Usually no such write is pending, and a message is sent at once.
 *
 * If the disk hangs, the oldest messages beyond a limit are dropped. This is safe because Raft
 * retransmits lost messages, and a later vote supersedes an earlier one.
 */
import type { NodeId } from "../../model/types";
import type { Transport } from "../links/transport";

export const defaultOutboxLimits = {
  /**
   * Maximum number of messages held until the hard state is durable. Beyond this, the oldest are
   * dropped.
   */
  heldMessagesMax: 1024,
};
export type OutboxLimits = Readonly<typeof defaultOutboxLimits>;

export class Outbox {
  readonly #transport: Pick<Transport, "send">;
  readonly #heldMessagesMax: number;
  /** A Set serves as a FIFO queue, because removing its first element is cheap. */
  readonly #held = new Set<{ readonly to: NodeId; readonly message: Uint8Array }>();
  #hardStatesPending = 0;

  constructor(transport: Pick<Transport, "send">, { heldMessagesMax }: OutboxLimits) {
    this.#transport = transport;
    this.#heldMessagesMax = heldMessagesMax;
  }

  isHolding(): boolean {
    return this.#hardStatesPending > 0;
  }

  hardStateRequested(): void {
    this.#hardStatesPending += 1;
  }

  hardStateDurable(): void {
    this.#hardStatesPending -= 1;
    if (this.#hardStatesPending > 0) return;
    for (const { to, message } of this.#held) this.#transport.send(to, message);
    this.#held.clear();
  }

  /** The caller may reuse `message` afterwards. */
  send(to: NodeId, message: Uint8Array): void {
    if (this.#hardStatesPending > 0) this.#hold(to, new Uint8Array(message));
    else this.#transport.send(to, message);
  }

  #hold(to: NodeId, message: Uint8Array): void {
    this.#held.add({ to, message });
    const [oldest] = this.#held;
    if (oldest && this.#held.size > this.#heldMessagesMax) this.#held.delete(oldest);
  }
}
