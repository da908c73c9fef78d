/**
 * Distinguishes constant defaults from computed fields, such as `label ?? name`. An item without a
 * mark or an `id` is stored with its defaults once it is copied, so they must not go stale.
 * A probe varies the stored value to find the computed fields before the function runs. It cannot
 * try every value, so `findStaleField` checks the remaining defaults against the actual edit.
 */

import { type Contents, describe, flatten, groupBy, leavesOf, partAt, partsOf } from "./contents";

/** Returns the schema's output, or undefined if the schema rejects the value or throws. */
export type Probe = (value: unknown) => Promise<Contents | undefined>;

/** A field that only the output has, with the object around it and the source of that object. */
export interface Default {
  readonly field: Contents;
  readonly object: Contents;
  readonly source: Contents;
}

/** Limits the probes for a schema that rejects many variations. Each reads the whole value. */
export const VARIATIONS_MAX = 16;

/** Equal for the same field in all items of an array. */
const columnOf = ({ path }: Contents): string =>
  JSON.stringify(path.map((name) => (/^\d+$/.test(name) ? 0 : name)));

/** Equal for the same field with the same value in all items of an array. */
export const cellOf = (field: Contents): string => columnOf(field) + field.text;

/** Returns the defaults that change with the stored value. */
export async function findComputed(
  probe: Probe,
  [stored, output]: readonly [Contents, Contents],
  defaults: readonly Default[],
): Promise<Set<Contents>> {
  const computed = new Set<Contents>();
  if (defaults.length === 0) return computed;
  const variable = flatten(stored).filter(({ kind }) => kind !== "object");
  // All columns vary at once. If the schema rejects or converts that, each half is tried alone.
  const groups = [[...groupBy(variable, columnOf).values()]];
  for (const [count, columns] of groups.entries()) {
    if (count === VARIATIONS_MAX || computed.size === defaults.length) break;
    const value = vary(stored, new Set(columns.flat()));
    const [input, read] = [describe(value), await probe(value)];
    let isComplete = true;
    for (const { field, object, source } of defaults) {
      const before = counterpart(source, stored, input);
      const after = counterpart(object, output, read);
      if (!before || !after || !isKeptIn(before, after)) isComplete = false;
      else if (partAt(after, field.path.slice(-1))?.text !== field.text) computed.add(field);
    }
    const half = columns.length >> 1;
    if (!isComplete && half > 0) groups.push(columns.slice(0, half), columns.slice(half));
  }
  return computed;
}

/** Changes the given leaves, and prepends an item to the given arrays, which shifts all indexes. */
function vary(whole: Contents, varied: ReadonlySet<Contents>): unknown {
  const { kind, parts, value } = whole;
  if (kind === "object") {
    return Object.fromEntries(Array.from(parts, ([name, part]) => [name, vary(part, varied)]));
  }
  if (kind === "array") {
    const items = partsOf(whole).map((item) => vary(item, varied));
    return varied.has(whole) && items.length > 0 ? [parts.get("0")?.value, ...items] : items;
  }
  if (!varied.has(whole)) return value;
  if (typeof value === "string") return `x${value}x`;
  if (typeof value === "number") return value + 1;
  return typeof value === "boolean" ? !value : value;
}

/** Returns the place of `part` in a variation of `whole`. Items are counted from the end. */
function counterpart(part: Contents, whole: Contents, variation?: Contents): Contents | undefined {
  let [one, other]: (Contents | undefined)[] = [whole, variation];
  for (const name of part.path) {
    if (!one || !other) return undefined;
    const shifted = one.kind === "array" ? Number(name) + other.parts.size - one.parts.size : name;
    [one, other] = [one.parts.get(name), other.parts.get(`${shifted}`)];
  }
  return other;
}

/** Whether `output` has all values of `input`, so it is not another item of a sorted array. */
const isKeptIn = (input: Contents, output: Contents): boolean =>
  leavesOf(input).every(
    ({ kind, path, text }) =>
      kind !== "other" || partAt(output, path.slice(input.path.length))?.text === text,
  );
