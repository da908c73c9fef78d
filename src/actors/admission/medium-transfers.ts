/**
 * The memory of medium bodies and responses; see `MemoryQueue`.
 *
 * A program that pauses during its own burst stalls all its connections, and must not lose calls
 * for that. So medium transfers are aborted late, and meanwhile each other connection can still
 * make one at a time, whatever its account holds.
 */
import type { Holder, Release, Requester } from "../../model/shares";
import { connectionOf, MemoryQueue, type MemoryWaiter, OWN_STALL_MS } from "./memory-queue";

/** The only transfer of a connection may fill the budget to this multiple of its size. */
export const MEDIUM_BUDGETS_MAX = 3;

export class MediumTransfers extends MemoryQueue {
  protected holderOf(requester: Requester): Holder {
    return connectionOf(requester);
  }

  /** Also returns null if others wait. */
  override tryAcquire(byteLength: number, requester: Requester): Release | null {
    return this.waiting > 0 ? null : super.tryAcquire(byteLength, requester);
  }

  /** Some release their memory at once, so a turn admits no more than the size of the budget. */
  protected admitWaiters(): void {
    const { smallBytesMax } = this.options.limits;
    for (let bytes = 0; bytes < this.memory.capacity; bytes += smallBytesMax) {
      const next = this.findNext((waiter) => this.#rank(waiter));
      if (next === undefined) return;
      if (!this.#makeSpaceFor(next)) {
        this.checkStallsLater();
        return;
      }
      this.grant(next);
    }
    this.admitSoon();
  }

  /**
   * The connection that holds the least is next, or a stalled one would block the others. Of those
   * that hold nothing, the one whose caller holds the least is next.
   */
  #rank({ connection, requester }: MemoryWaiter): number {
    const held = this.byConnection.heldBy(connection);
    return held > 0 ? this.memory.used + held : this.memory.heldBy(requester.holder);
  }

  #makeSpaceFor({ connection, requester }: MemoryWaiter): boolean {
    const { memory } = this;
    const connections = this.byConnection;
    const isFirst =
      connections.heldBy(connection) === 0 && memory.used < MEDIUM_BUDGETS_MAX * memory.capacity;
    if (isFirst || connections.admits(connection)) return true;
    return memory.makeSpaceFor(requester.holder, OWN_STALL_MS, OWN_STALL_MS);
  }
}
