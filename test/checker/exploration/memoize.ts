/** Millions of states consist of a few thousand parts, whose transitions are computed once. */

/** Caches a pure function by the identity of its argument. Curry it for more arguments. */
export function memoize<Key, Result>(compute: (key: Key) => Result): (key: Key) => Result {
  const results = new Map<Key, Result>();
  return (key) => {
    let result = results.get(key);
    if (result === undefined) {
      result = compute(key);
      results.set(key, result);
    }
    return result;
  };
}

/** Returns a function that maps values with the same JSON to the same object. */
export function interner(): <Value>(value: Value) => Value {
  const parse = memoize((text: string) => JSON.parse(text));
  return (value) => parse(JSON.stringify(value));
}
