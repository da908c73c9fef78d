/**
 * Runs the function of `update`. With a schema, it sees the schema's output, which can lack stored
 * fields or have converted ones, so only its changes are applied to the stored value.
 */

import { type StandardSchema, validated } from "../arguments/schema";
import { parseValue, storable, typeTag } from "../arguments/storable";
import { invalidRequestError, invalidValue } from "../http/error-mapping";
import { JsonText, type NewValue, type StoredValue } from "../model/values";

type Path = readonly string[];

/** Describes a value at one moment, because the function may change it in place. */
interface Contents {
  readonly value: unknown;
  /** Equal for equal values. */
  readonly text: string;
  /** The items of an array, or the fields of an object. */
  readonly parts: ReadonlyMap<string, Contents>;
}

/**
 * Returns the value to store, and what a read of it returns. `stored` is undefined for an absent
 * key. Throws `invalid_value` or `invalid_request`.
 */
export async function applyUpdate<Value>(
  key: string,
  stored: StoredValue | undefined,
  schema: StandardSchema<unknown> | undefined,
  change: (value: Value | undefined) => unknown,
): Promise<{ readonly next: NewValue; readonly output: unknown }> {
  const run = async (value: unknown) => {
    // Without a schema, the caller's type is trusted.
    const returned = await change(value as Value | undefined);
    if (returned !== undefined) return returned;
    throw invalidRequestError("the function of update must return the new value");
  };
  if (schema === undefined) {
    const output = await run(stored);
    return { next: storable(output), output };
  }
  // A schema can return parts of its input, so it gets a copy.
  const read = (value: StoredValue) =>
    validated(key, structuredClone(value), schema, "not_applied");
  const merge = new Merge();
  const before = merge.describe(stored === undefined ? undefined : await read(stored));
  const returned = merge.describe(await run(before.value));
  const next = storable(merge.apply(stored, before, returned, []));
  const after = merge.describe(await read(parseValue(next)));
  const path = merge.addedPaths.find((added) => textAt(before, added) === textAt(after, added));
  if (path === undefined) return { next, output: after.value };
  const message = "the schema computes this field, so change the stored field that it comes from";
  throw invalidValue(key, [{ message, path }], "not_applied");
}

class Merge {
  /** The changed fields that only the output has, such as defaults. */
  readonly addedPaths: Path[] = [];
  /** Numbers the values whose contents are hidden. Each equals only itself. */
  private readonly identities = new Map<unknown, number>();

  describe(value: unknown, ancestors: readonly unknown[] = []): Contents {
    const entries = ancestors.includes(value) ? null : entriesOf(value);
    const parts = new Map<string, Contents>();
    if (entries === null) return { value, text: this.leafText(value), parts };
    for (const [name, part] of entries) parts.set(name, this.describe(part, [...ancestors, value]));
    const texts = [...parts].map(([name, { text }]) => `${JSON.stringify(name)}:${text}`);
    return { value, text: `${typeTag(value)}{${texts.join()}}`, parts };
  }

  /** Returns `stored` with the differences between `before` and `after`. */
  apply(stored: unknown, before: Contents, after: Contents, path: Path | null): unknown {
    if (after.text === before.text) return stored;
    if (stored === undefined && path?.length) this.addedPaths.push(path);
    const values = [stored, before.value, after.value];
    if (values.every(Array.isArray) && Object(stored).length === before.parts.size) {
      return this.applyToItems(Object(stored), [...before.parts.values()], after);
    }
    if (!values.every(hasFields)) return after.value;
    const fields = new Map(Object.entries(Object(stored)));
    for (const name of before.parts.keys()) if (!after.parts.has(name)) fields.delete(name);
    for (const [name, field] of after.parts) {
      const seen = before.parts.get(name);
      const inner = path && [...path, name];
      fields.set(name, seen ? this.apply(fields.get(name), seen, field, inner) : field.value);
    }
    return Object.fromEntries(fields);
  }

  /** Items can move, so each is paired with an equal one, or else with the most similar one. */
  private applyToItems(stored: unknown[], before: readonly Contents[], after: Contents): unknown[] {
    const indexesByText = new Map<string, number[]>();
    for (const [at, { text }] of before.entries()) {
      if (indexesByText.get(text)?.push(at) === undefined) indexesByText.set(text, [at]);
    }
    const items = [...after.parts.values()];
    const equalIndexes = items.map(({ text }) => {
      const indexes = indexesByText.get(text);
      // The last index stays, so that a further copy of the item is stored like the original.
      return indexes?.length === 1 ? indexes[0] : indexes?.shift();
    });
    const unpaired = new Map(before.entries());
    for (const index of equalIndexes) unpaired.delete(index ?? -1);
    return items.map((item, at) => {
      const index = equalIndexes[at] ?? findOrigin(item, at, unpaired);
      const seen = before[index];
      unpaired.delete(index);
      return seen === undefined ? item.value : this.apply(stored[index], seen, item, null);
    });
  }

  private leafText(value: unknown): string {
    if (typeof value === "string") return JSON.stringify(value);
    if (Object(value) !== value) return `${typeof value} ${String(value)}`;
    if (!this.identities.has(value)) this.identities.set(value, this.identities.size);
    return `#${this.identities.get(value)}`;
  }
}

/** Returns the parts of a value by name, or null if it shows none. */
function entriesOf(value: unknown): [string, unknown][] | null {
  if (typeof value !== "object" || value === null) return null;
  if ("toJSON" in value && typeof value.toJSON === "function") return [["toJSON", value.toJSON()]];
  if (Symbol.iterator in value) {
    return Array.from(value as Iterable<unknown>, (item, at) => [`${at}`, item]);
  }
  const entries = Object.entries(value);
  return entries.length > 0 || value.constructor?.name === "Object" ? entries : null;
}

const hasFields = (value: unknown): boolean =>
  typeTag(value) === "Object" &&
  !(value instanceof JsonText) &&
  typeof Object(value).toJSON !== "function" &&
  entriesOf(value) !== null;

/**
 * Returns the index of the item that a changed one comes from, or -1. That is the item which it was
 * before a change in place, or the one with most parts in common. `at` wins among equals.
 */
function findOrigin(changed: Contents, at: number, items: ReadonlyMap<number, Contents>): number {
  const { parts, value } = changed;
  if (parts.size === 0) return -1;
  const similarity = (item: Contents | undefined) =>
    item?.value === value
      ? parts.size
      : [...parts].filter(([name, { text }]) => item?.parts.get(name)?.text === text).length;
  let [origin, most] = [at, similarity(items.get(at))];
  for (const [index, item] of items) {
    // Stopping at a single changed part keeps the usual change of all items linear.
    if (most > 0 && most >= parts.size - 1) break;
    if (similarity(item) > most) [origin, most] = [index, similarity(item)];
  }
  return most > 0 ? origin : -1;
}

function textAt(contents: Contents | undefined, [name, ...rest]: Path): string | undefined {
  return name === undefined ? contents?.text : textAt(contents?.parts.get(name), rest);
}
