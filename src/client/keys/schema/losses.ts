/**
 * Keeps a transaction from erasing what a schema has kept from its function. `tx.set` stores
 * exactly its argument, so the commit is refused if a key was last read through a schema that hid
 * or changed something. The same holds if such a key is deleted, and its value is set elsewhere.
 */
import { isAsStored, type StandardSchema } from "../../arguments/schema";
import { parseValue } from "../../arguments/storable";
import { invalidValue } from "../../http/error-mapping";
import type { NewValue } from "../../model/values";
import {
  type Difference,
  fieldOf,
  issueAt,
  KEEP_UNKNOWN,
  looksLikeInput,
  Reading,
  textOf,
  valueAt,
} from "./reading";

interface Read {
  readonly value: NewValue;
  readonly schema: StandardSchema<unknown>;
}

export class Losses {
  /** The last read of each key, unless it returned the value as it is stored. */
  private readonly reads = new Map<string, Read>();
  private readonly sets: { readonly key: string; readonly read: Read; readonly value: NewValue }[] =
    [];

  recordRead(key: string, value: NewValue, schema: StandardSchema<unknown> | undefined): void {
    if (schema === undefined || isAsStored(schema)) this.reads.delete(key);
    else this.reads.set(key, { value, schema });
  }

  recordSet(key: string, value: NewValue): void {
    const read = this.reads.get(key);
    if (read) this.sets.push({ key, read, value });
  }

  /** Throws `invalid_value` unless the transaction may commit with these deletions and values. */
  async check(deletedKeys: readonly string[], newValues: readonly NewValue[]): Promise<void> {
    for (const { key, read, value } of this.sets) {
      if (!deletedKeys.includes(key)) checkWrite(key, await readAgain(key, read), value, "set");
    }
    for (const key of newValues.length > 0 ? deletedKeys : []) {
      const read = this.reads.get(key);
      if (read === undefined) continue;
      const reading = await readAgain(key, read);
      for (const value of newValues) {
        if (hasAllFields(parseValue(value), reading)) checkWrite(key, reading, value, "moved");
      }
    }
  }
}

const readAgain = (key: string, { schema, value }: Read): Promise<Reading> =>
  Reading.of(key, parseValue(value), schema);

/** Whether the value has every field that is both stored and read, as a copy would. */
function hasAllFields(value: unknown, { output, parts }: Reading): boolean {
  const stored = Object.keys(parts.get(output)?.stored ?? {});
  const names = stored.filter((name) => fieldOf(output, name) !== undefined);
  return names.length > 0 && names.every((name) => fieldOf(value, name) !== undefined);
}

function checkWrite(key: string, reading: Reading, value: NewValue, verb: string): void {
  const box = { value: parseValue(value) };
  const lost = reading.differences.find((difference) => isLost(difference, box));
  if (lost === undefined) return;
  const issue =
    lost.kind === "hidden"
      ? issueAt(lost.path, "the schema hides this field, so it would be erased", KEEP_UNKNOWN)
      : issueAt(lost.path, "the schema changes this value when it reads it");
  throw invalidValue(key, [issue], "not_applied", `was not ${verb}`);
}

function isLost(difference: Difference, box: object): boolean {
  const { kind, path, stored, text } = difference;
  if (kind !== "hidden" && kind !== "replaced" && !looksLikeInput(difference)) return false;
  const written = valueAt(box, path);
  if (textOf(written) === textOf(stored)) return false;
  // Another value is deliberate, unless items have moved or it is derived from a converted one.
  const isInArray = path.some((_, at) => Array.isArray(valueAt(box, path.slice(0, at))));
  if (written === undefined || isInArray || kind === "converted") return true;
  return kind === "replaced" && (typeof written === "object" || textOf(written) === text);
}
