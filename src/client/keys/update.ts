/**
 * Runs the function of `update`. With a schema, it sees the schema's output, which can lack stored
 * fields or have converted ones, so only its changes are applied to the stored value.
 */

import { web } from "../../base/web-globals";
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
    validated(key, web.structuredClone(value), schema, "not_applied");
  const merge = new Merge();
  const before = merge.describe(stored === undefined ? undefined : await read(stored));
  merge.trace(stored, before);
  const returned = merge.describe(await run(before.value));
  const next = storable(merge.apply(before, returned, []));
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
  /** The stored value of each part of the output, if it is known. */
  private readonly sources = new Map<Contents, unknown>();
  /** The objects of the output that have a source. The function may move them anywhere. */
  private readonly outputs = new Map<unknown, Contents>();
  /** For each array of the output, the positions of its items in the stored array. */
  private readonly storedIndexes = new Map<Contents, readonly number[]>();

  describe(value: unknown, ancestors: readonly unknown[] = []): Contents {
    const entries = ancestors.includes(value) ? null : entriesOf(value);
    const parts = new Map<string, Contents>();
    if (entries === null) return { value, text: this.leafText(value), parts };
    for (const [name, part] of entries) parts.set(name, this.describe(part, [...ancestors, value]));
    const texts = [...parts].map(([name, { text }]) => `${JSON.stringify(name)}:${text}`);
    return { value, text: `${typeTag(value)}{${texts.join()}}`, parts };
  }

  /** Records the stored value that each part of the schema's output comes from. */
  trace(stored: unknown, output: Contents): void {
    const { parts, value } = output;
    if (stored === undefined) return;
    this.sources.set(output, stored);
    if (parts.size > 0) this.outputs.set(value, output);
    if (Array.isArray(stored) && Array.isArray(value)) {
      const items = [...parts.values()];
      const indexes = matchItems([...this.describe(stored).parts.values()], items);
      if (indexes === null) return;
      this.storedIndexes.set(output, indexes);
      for (const [at, item] of items.entries()) this.trace(stored[indexes[at] ?? at], item);
    } else if (hasFields(stored) && hasFields(value)) {
      const fields = new Map(Object.entries(Object(stored)));
      for (const [name, field] of parts) this.trace(fields.get(name), field);
    }
  }

  /** Returns what is stored for `before`, with the differences between it and `after`. */
  apply(before: Contents | undefined, after: Contents, path: Path | null): unknown {
    const moved = after.parts.size > 0 ? this.outputs.get(after.value) : undefined;
    if (moved && before?.value !== after.value) return this.apply(moved, after, null);
    if (before === undefined) return this.applyToNew(after);
    const stored = this.sources.get(before);
    if (after.text === before.text) return stored;
    if (stored === undefined && path?.length) this.addedPaths.push(path);
    const indexes = this.storedIndexes.get(before);
    if (indexes && Array.isArray(after.value)) {
      return this.applyToItems(Object(stored), indexes, [...before.parts.values()], after);
    }
    if (![stored, before.value, after.value].every(hasFields)) return this.applyToNew(after);
    const fields = new Map(Object.entries(Object(stored)));
    for (const name of before.parts.keys()) if (!after.parts.has(name)) fields.delete(name);
    for (const [name, field] of after.parts) {
      fields.set(name, this.apply(before.parts.get(name), field, path && [...path, name]));
    }
    return Object.fromEntries(fields);
  }

  /** A new array or object is the schema's input, except for the objects moved into it. */
  private applyToNew({ parts, value }: Contents): unknown {
    const isArray = Array.isArray(value);
    if (!isArray && !hasFields(value)) return value;
    const entries = Array.from(
      parts,
      ([name, part]) => [name, this.apply(undefined, part, null)] as const,
    );
    if (entries.every(([name, part]) => part === parts.get(name)?.value)) return value;
    return isArray ? entries.map(([, item]) => item) : Object.fromEntries(entries);
  }

  /** `indexes` has the position in `stored` of each item of `before`. */
  private applyToItems(
    stored: readonly unknown[],
    indexes: readonly number[],
    before: readonly Contents[],
    after: Contents,
  ): unknown[] {
    const items = [...after.parts.values()];
    const results = findOrigins(items, before).map(([item, origin]) => ({
      index: indexes[origin] ?? stored.length,
      value: this.apply(before[origin], item, null),
    }));
    // If the schema chooses the order, the stored order stays, and new items come last.
    const isReordered = indexes.some((index, at) => index < (indexes[at - 1] ?? 0));
    if (isReordered) results.sort((one, other) => one.index - other.index);
    const visible = new Set(indexes);
    const values = results.map(({ value }) => value);
    for (const [index, item] of stored.entries()) {
      if (!visible.has(index)) values.splice(index, 0, item);
    }
    return values;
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
 * Returns the index in `stored` of each item of the output, or null if that is unclear. A schema
 * can sort or filter an array, so items are recognized by the fields that it leaves as they are.
 */
function matchItems(stored: readonly Contents[], output: readonly Contents[]): number[] | null {
  const match = (textOf: (item: Contents) => string | undefined) => {
    const candidates = groupIndexes(stored.map(textOf));
    const texts = output.map(textOf);
    const indexes = texts.map((text) => candidates.get(text)?.shift() ?? -1);
    const isUnique = texts.every((text) => candidates.get(text)?.length === 0);
    return indexes.includes(-1) ? null : { indexes, isUnique };
  };
  const isKept = (name: string) => match((item) => item.parts.get(name)?.text) !== null;
  const names = [...(output[0]?.parts.keys() ?? [])].filter(isKept);
  const found = match((item) =>
    names.length === 0 ? item.text : names.map((name) => item.parts.get(name)?.text).join(),
  );
  if (found?.isUnique) return found.indexes;
  return stored.length === output.length ? [...output.keys()] : null;
}

/** Pairs each item with the index of an equal one in `before`, or else of the most similar one. */
function findOrigins(
  items: readonly Contents[],
  before: readonly Contents[],
): [Contents, number][] {
  const indexesByText = groupIndexes(before.map(({ text }) => text));
  const equalIndexes = items.map(({ text }) => {
    const indexes = indexesByText.get(text);
    // The last index stays, so that a further copy of the item is stored like the original.
    return indexes?.length === 1 ? indexes[0] : indexes?.shift();
  });
  const unpaired = new Map(before.entries());
  for (const index of equalIndexes) unpaired.delete(index ?? -1);
  return items.map((item, at) => {
    const index = equalIndexes[at] ?? findOrigin(item, at, unpaired);
    unpaired.delete(index);
    return [item, index];
  });
}

function groupIndexes<Text>(texts: readonly Text[]): Map<Text, number[]> {
  const groups = new Map<Text, number[]>();
  for (const [at, text] of texts.entries()) {
    if (groups.get(text)?.push(at) === undefined) groups.set(text, [at]);
  }
  return groups;
}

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
