/**
 * A promise that reports when code starts to wait for its value, by `await` or `then`. It is a
 * subclass because `await` does not call the `then` of a plain promise.
 */
export class WatchedPromise<Value> extends Promise<Value> {
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }
  private onAwaited: () => void = () => {};

  /** Returns a promise that settles as `source` does. Its rejection never counts as unhandled. */
  static of<Value>(source: Promise<Value>, onAwaited: () => void): Promise<Value> {
    const watched = new WatchedPromise<Value>((resolve) => resolve(source));
    Promise.prototype.then.call(watched, undefined, () => {});
    watched.onAwaited = onAwaited;
    return watched;
  }

  override then<Fulfilled = Value, Rejected = never>(
    onValue?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onError?: ((error: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    const next = super.then(onValue, onError);
    // `catch` alone does not wait for the value, but code can wait for what it returns.
    if (!onValue) return WatchedPromise.of(next, this.onAwaited);
    this.onAwaited();
    return next;
  }
}
