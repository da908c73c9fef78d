/** Describes a value at one moment, because the function of `update` may change it in place. */

import { typeTag } from "../../arguments/storable";
import { JsonText } from "../../model/values";

export type Path = readonly string[];

export interface Contents {
  readonly value: unknown;
  /** Only arrays and objects are merged. Anything else, such as a `Set`, is replaced as a whole. */
  readonly kind: "array" | "object" | "other";
  readonly path: Path;
  /** Equal for equal values. */
  readonly text: string;
  /** The items of an array, or the fields of an object. */
  readonly parts: ReadonlyMap<string, Contents>;
}

const NO_PARTS: Contents["parts"] = new Map();
/** Numbers the objects that show no contents. Each equals only itself. */
const identities = new WeakMap<object, number>();
let identityCount = 0;

export function describe(value: unknown, path: Path = [], ancestors: unknown[] = []): Contents {
  const entries = ancestors.includes(value) ? null : entriesOf(value);
  if (!entries) return { value, kind: "other", path, text: leafText(value), parts: NO_PARTS };
  const inside = [...ancestors, value];
  const { toJSON } = Object(value);
  if (typeof toJSON === "function") {
    return { ...describe(toJSON.call(value), path, inside), value, kind: "other" };
  }
  const parts = new Map<string, Contents>();
  for (const [name, part] of entries) parts.set(name, describe(part, [...path, name], inside));
  const texts = Array.from(parts, ([name, { text }]) => `${JSON.stringify(name)}:${text}`);
  const tag = value instanceof JsonText ? "JsonText" : typeTag(value);
  const kind = tag === "Array" ? "array" : tag === "Object" ? "object" : "other";
  return { value, kind, path, text: `${tag}{${kind === "object" ? texts.sort() : texts}}`, parts };
}

/** Returns the parts of a value by name, or null if it shows none. */
function entriesOf(value: unknown): [string, unknown][] | null {
  if (typeof value !== "object" || value === null) return null;
  if (Symbol.iterator in value) {
    return Array.from(value as Iterable<unknown>, (item, at) => [`${at}`, item]);
  }
  const entries = Object.entries(value);
  const isVisible = entries.length > 0 || "toJSON" in value || value.constructor?.name === "Object";
  return isVisible ? entries : null;
}

function leafText(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  const object: object = Object(value);
  if (object !== value) return `${typeof value} ${String(value)}`;
  if (!identities.has(object)) identities.set(object, identityCount++);
  return `#${identities.get(object)}`;
}

export const partsOf = ({ parts }: Contents): Contents[] => [...parts.values()];

/** Leaves out undefined fields, which a copy through JSON lacks. */
export const namesOf = ({ parts }: Contents): string[] =>
  [...parts.keys()].filter((name) => parts.get(name)?.value !== undefined);

export const hasFields = ({ parts }: Contents, names: readonly string[]): boolean =>
  names.every((name) => parts.has(name));

/** Returns a value and its parts at all depths. */
export function flatten(whole: Contents): Contents[] {
  const all = [whole];
  for (const { parts } of all) for (const part of parts.values()) all.push(part);
  return all;
}

export const leavesOf = (whole: Contents): Contents[] =>
  flatten(whole).filter(({ parts }) => parts.size === 0);

export const outermost = (all: Contents[], matches: (part: Contents) => boolean): Contents[] =>
  all.flatMap((part) => (matches(part) ? part : outermost(partsOf(part), matches)));

export const partAt = (whole: Contents | undefined, path: Path): Contents | undefined =>
  path.reduce((part, name) => part?.parts.get(name), whole);

export const textOf = ({ text }: Contents): string => text;

/** Equal for leaves that are the same text apart from case and surrounding spaces. */
export function normalizedTextOf({ value, text }: Contents): string {
  const json: unknown = typeTag(value) === "Date" ? Object(value).toJSON() : value;
  return Object(json) === json ? text : String(json).trim().toLowerCase().toUpperCase();
}

export const areEqual = (all: readonly (Contents | undefined)[]): boolean =>
  all.every((one) => one?.text === all[0]?.text);

export function idOf({ parts }: Contents): string | undefined {
  const id = parts.get("id");
  return id?.value === undefined || id.value === null ? undefined : id.text;
}

export const haveDifferentIds = (one: Contents, other: Contents): boolean =>
  idOf(one) !== undefined && idOf(other) !== undefined && idOf(one) !== idOf(other);

/** `Map.groupBy`, which Node 20 lacks. It leaves out the items without a key. */
export function groupBy<Item, Key>(
  items: readonly Item[],
  keyOf: (item: Item) => Key,
): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (key !== undefined && !groups.get(key)?.push(item)) groups.set(key, [item]);
  }
  return groups;
}
