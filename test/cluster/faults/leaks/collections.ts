/** Finds the strings in Maps and Sets, because a heap snapshot has no edges to their entries. */

type Collection = Map<unknown, unknown> | Set<unknown>;

/** Most collections are short-lived, and their references would slow down the collector. */
const PRUNE_INTERVAL_MS = 1_000;

/** Tracks the collections that are filled from now on. The result lists their strings. */
export function trackCollections(): () => readonly string[] {
  let tracked: WeakRef<Collection>[] = [];
  for (const [prototype, method] of [
    [Map.prototype, "set"],
    [Set.prototype, "add"],
  ] as const) {
    const insert = prototype[method];
    prototype[method] = function (this: Collection, key: unknown, value: unknown) {
      if (this.size === 0) tracked.push(new WeakRef(this));
      return insert.call(this, key, value);
    };
  }
  const prune = () => {
    const filled = [...new Set(tracked.map((ref) => ref.deref()))].filter((one) => one?.size > 0);
    tracked = filled.map((collection) => new WeakRef(collection));
    return filled;
  };
  setInterval(prune, PRUNE_INTERVAL_MS).unref();
  return () =>
    prune()
      .flatMap((collection) => [...collection].flat())
      .filter((entry) => typeof entry === "string");
}
