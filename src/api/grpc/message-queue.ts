/** An asynchronous FIFO queue with a single reader. */
export class MessageQueue<T> implements AsyncIterableIterator<T> {
  private readonly messages: T[] = [];
  private isEnded = false;
  private wake: (() => void) | null = null;

  constructor(
    /** Called when the reader finds the queue empty. */
    private readonly onEmpty: () => void,
  ) {}

  get length(): number {
    return this.messages.length;
  }

  push(message: T): void {
    this.messages.push(message);
    this.wake?.();
  }

  /** Ends the queue. Messages that are already queued can still be read. */
  end(): void {
    this.isEnded = true;
    this.wake?.();
  }

  async next(): Promise<IteratorResult<T, undefined>> {
    for (;;) {
      const value = this.messages.shift();
      if (value !== undefined) return { done: false, value };
      if (this.isEnded) return { done: true, value: undefined };
      this.onEmpty();
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
  }

  /** Ends the queue and drops unread messages. */
  async return(): Promise<IteratorResult<T, undefined>> {
    this.messages.length = 0;
    this.end();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
