/**
 * What a schema has done to a stored value, for the calls that write that value back.
 *
 *     the field is   example                 `update` stores, if unchanged   `tx.set`
 *     hidden         `z.object`              the stored value                throws
 *     added          `default`               nothing                         stores its argument
 *     respelled      " a" → "a", a date      the stored value                throws for "007"
 *     converted      3 → 300, "a" → ["a"]    the stored value                throws if of one type
 *     replaced       "frozen" → "open"       throws                          throws
 *
 * A replaced value differs from a converted one in that it could be stored as it was read. If a
 * function returns "open", it may have left the field alone, or may want to reopen the account.
 */
import { isAnyJsonText } from "../../../base/json/parts";
import { web } from "../../../base/web-globals";
import { type StandardSchema, validated } from "../../arguments/schema";
import { isBytes, isPlain, typeTag } from "../../arguments/storable";
import type { SchemaIssue } from "../../model/errors";
import type { StoredValue } from "../../model/values";

export type Container = Record<string, unknown>;
/** Starts with "value", the only field of the box that holds the whole value. */
export type Path = readonly string[];

export interface Difference {
  kind: "hidden" | "added" | "respelled" | "converted" | "replaced";
  readonly path: Path;
  readonly stored: unknown;
  readonly read: unknown;
  /** `textOf(read)`, taken before a function could change `read` in place. */
  readonly text: string | null;
}

/** An object or array that is both stored and in the schema's output. */
export interface Part {
  readonly path: Path;
  readonly stored: Container;
  readonly differences: Map<string, Difference>;
  readonly children: Map<string, Part>;
}

export class Reading {
  /** By the object in the output. */
  readonly parts = new Map<unknown, Part>();
  readonly differences: Difference[] = [];
  readonly box: Part;

  constructor(
    stored: unknown,
    readonly output: unknown,
  ) {
    this.box = this.compare({ value: stored }, { value: output }, []);
  }

  /** Throws `invalid_value` if the value does not match the schema. */
  static async of(
    key: string,
    stored: StoredValue | undefined,
    schema: StandardSchema<unknown>,
  ): Promise<Reading> {
    if (stored === undefined) return new Reading(undefined, undefined);
    const reading = new Reading(stored, await readCopy(key, stored, schema));
    // If the schema throws for a trial, the values that it has not decided count as replaced.
    await reading.findConversions(stored, schema).catch(() => {});
    return reading;
  }

  /** Tries the replaced values as input. Those that would not be read back are conversions. */
  private async findConversions(
    stored: StoredValue,
    schema: StandardSchema<unknown>,
  ): Promise<void> {
    for (;;) {
      const suspects = this.differences.filter(({ kind }) => kind === "replaced");
      if (suspects.length === 0) return;
      const trial = { value: web.structuredClone(stored) };
      for (const { path, read } of suspects) {
        define(valueAt(trial, path.slice(0, -1)) as Container, path.at(-1) ?? "", read);
      }
      const result = await schema["~standard"].validate(web.structuredClone(trial.value));
      const rejected = new Set(result.issues?.map(({ path = [] }) => pathKey(boxed(path))));
      const converted = suspects.filter(({ path, text }) =>
        result.issues ? rejected.has(pathKey(path)) : textOf(valueAt(result, path)) !== text,
      );
      for (const difference of converted) difference.kind = "converted";
      if (!result.issues || converted.length === 0) return;
    }
  }

  private compare(stored: Container, read: Container, path: Path): Part {
    const part: Part = { path, stored, differences: new Map(), children: new Map() };
    this.parts.set(read, part);
    for (const name of new Set([...Object.keys(stored), ...Object.keys(read)])) {
      const [before, after] = [fieldOf(stored, name), fieldOf(read, name)];
      // An object that occurs twice is a constant of the schema.
      if (isContainer(before) && isContainer(after) && !this.parts.has(after)) {
        if (lengthOf(before) === lengthOf(after) && !isRearranged(before, after)) {
          part.children.set(name, this.compare(before, after, [...path, name]));
          continue;
        }
      }
      if (before === after) continue;
      const text = textOf(after);
      if (hasText(before, text)) continue;
      const kind = Object.hasOwn(read, name) ? kindOf(before, after) : "hidden";
      const difference = { kind, path: [...path, name], stored: before, read: after, text };
      part.differences.set(name, difference);
      this.differences.push(difference);
    }
    return part;
  }
}

function kindOf(stored: unknown, read: unknown): Difference["kind"] {
  if (stored === undefined) return "added";
  if (isRespelled(stored, read)) return "respelled";
  const isInstance = typeof read === "object" && read !== null && !isContainer(read);
  return isInstance ? "converted" : "replaced";
}

/** Whether the schema has only sorted an array of primitives, or removed its duplicates. */
function isRearranged(stored: unknown, read: unknown): boolean {
  if (!Array.isArray(stored) || !Array.isArray(read)) return false;
  if (stored.length === read.length && stored.every((item, at) => item === read[at])) return false;
  const [before, after] = [new Set(stored), new Set(read)];
  return before.size === after.size && read.every((item) => before.has(item));
}

/** Whether both mean the same time, number, word or set. Null, like an absence, takes a default. */
function isRespelled(stored: unknown, read: unknown): boolean {
  if (stored === null || isRearranged(stored, read)) return true;
  if (typeof stored !== "string" && typeof stored !== "number") return false;
  if (typeTag(read) === "Date") return Number(new Date(stored)) === Number(read);
  if (read === undefined || read === null) return stored === "";
  if (typeof read === "object") return false;
  const plain = (text: unknown) => String(text).trim().toLowerCase();
  const isSameNumber = typeof read !== "string" && stored !== "" && Number(stored) === Number(read);
  return isSameNumber || plain(stored) === plain(read);
}

/** Whether the value has changed within its type, so that output can be mistaken for input. */
export const looksLikeInput = ({ kind, read, stored }: Difference): boolean =>
  (kind === "converted" || kind === "replaced") && typeTag(stored) === typeTag(read);

/**
 * Whether no value that is derived from the output may be stored. That holds for a replaced value,
 * and for an object that was converted, as into a class, because it can have hidden fields.
 */
export function concealsData({ kind, read, stored }: Difference): boolean {
  if (kind !== "converted" || !isContainer(stored)) return kind === "replaced";
  const keepsAll = Array.isArray(stored) || typeTag(read) === "Map";
  return !keepsAll || Object.values(stored).some(isContainer);
}

/** A schema can return or change parts of its input, so it gets a copy. */
export const readCopy = (
  key: string,
  value: StoredValue,
  schema: StandardSchema<unknown>,
): Promise<unknown> => validated(key, web.structuredClone(value), schema, "not_applied");

/** Returns text that is equal for equal values, or null if the content is not visible. */
export function textOf(value: unknown): string | null {
  if (isBytes(value)) return `bytes ${value.join()}`;
  let isOpaque = false;
  const visible = (_: string, part: unknown): unknown => {
    if (typeof part === "bigint") return { BigInt: `${part}` };
    if (typeof part !== "object" || part === null || isContainer(part)) return part;
    if (isAnyJsonText(part)) return JSON.parse(part.text);
    if (Symbol.iterator in part) return { [typeTag(part)]: [...(part as Iterable<unknown>)] };
    isOpaque ||= part.toString === Object.prototype.toString;
    return String(part);
  };
  try {
    const text = JSON.stringify(value, visible) ?? "undefined";
    return isOpaque ? null : text;
  } catch {
    return null;
  }
}

/** Whether the value has this text. One whose content is not visible has none. */
export const hasText = (value: unknown, text: string | null): boolean =>
  text !== null && textOf(value) === text;

/** Whether the value is stored as its items or properties. */
export function isContainer(value: unknown): value is Container {
  if (typeof value !== "object" || value === null) return false;
  if ("toJSON" in value && typeof value.toJSON === "function") return false;
  if (Array.isArray(value) || isPlain(value)) return true;
  return !isAnyJsonText(value) && typeTag(value) === "Object" && Object.keys(value).length > 0;
}

/** Returns -1 for an object. Arrays of different lengths have no items that correspond. */
export const lengthOf = (value: Container): number => (Array.isArray(value) ? value.length : -1);

export const fieldOf = (value: unknown, name: string): unknown =>
  isContainer(value) && Object.hasOwn(value, name) ? value[name] : undefined;

export const valueAt = (box: object, path: Path): unknown => path.reduce(fieldOf, box);

export const pathKey = (path: Path): string => JSON.stringify(path);

const boxed = (path: NonNullable<SchemaIssue["path"]>): Path => [
  "value",
  ...Array.from(path, (step) => String(typeof step === "object" ? step.key : step)),
];

/** Unlike an assignment, it also creates a field named `__proto__`. */
export function define(object: object, name: PropertyKey, value: unknown): void {
  const attributes = { enumerable: true, configurable: true, writable: true };
  Object.defineProperty(object, name, { value, ...attributes });
}

/** Returns the issue of a refusal, which names the field and the fix. */
export const issueAt = (path: Path, problem: string, fix = "wrap the schema in asStored") =>
  ({ message: `${problem}; ${fix}`, path: path.slice(1) }) satisfies SchemaIssue;

export const KEEP_UNKNOWN =
  "use a schema that keeps unknown fields, such as z.looseObject, or wrap it in asStored";
