/**
 * Keeps a transaction from erasing what a schema has kept from its function. `tx.set` stores
 * exactly its argument, so the commit is refused if that may be the output of a schema that hid or
 * changed something. A value counts as the output for a key if it is set
 *
 * - for that key, after it was read;
 * - for a key that was not read, with most of its field names, while it is deleted (a move);
 * - for such a key under the same schema, with a value that would be converted twice (a copy).
 */
import { isAsStored, type StandardSchema } from "../../arguments/schema";
import { parseValue, typeTag } from "../../arguments/storable";
import { invalidValue } from "../../http/error-mapping";
import type { NewValue, StoredValue } from "../../model/values";
import {
  concealsData,
  type Difference,
  fieldOf,
  hasText,
  isContainer,
  issueAt,
  KEEP_UNKNOWN,
  looksLikeInput,
  Reading,
  textOf,
  valueAt,
} from "./reading";

type Schema = StandardSchema<unknown>;

interface Write {
  readonly key: string;
  readonly value: NewValue;
  readonly schema: Schema | undefined;
  /** The earlier reads of the same key. */
  readonly reads: readonly Read[];
}

class Read {
  private reading: Promise<Reading> | undefined;

  constructor(
    readonly key: string,
    readonly value: NewValue,
    readonly schema: Schema,
  ) {}

  /** Runs the schema again, so that a read which leads to no write costs nothing. */
  compare(): Promise<Reading> {
    this.reading ??= Reading.of(this.key, parseValue(this.value), this.schema);
    return this.reading;
  }
}

export class Losses {
  /** By key, the reads that did not return the value as it is stored. */
  private readonly reads = new Map<string, readonly Read[]>();
  private readonly writes: Write[] = [];

  recordRead(key: string, value: NewValue, schema: Schema | undefined): void {
    if (schema === undefined || isAsStored(schema)) return;
    const reads = this.reads.get(key) ?? [];
    if (reads.some((read) => read.value === value && read.schema === schema)) return;
    this.reads.set(key, [...reads, new Read(key, value, schema)]);
  }

  recordSet(key: string, value: NewValue, schema: Schema | undefined): void {
    if (this.reads.size === 0) return;
    this.writes.push({ key, value, schema, reads: this.reads.get(key) ?? [] });
  }

  /** Throws `invalid_value` unless the transaction may commit. It deletes `deletedKeys`. */
  async check(deletedKeys: ReadonlySet<string>): Promise<void> {
    const writes = this.writes.filter(({ key }) => !deletedKeys.has(key));
    for (const { reads, value } of writes) {
      for (const read of reads) await checkSameKey(read, parseValue(value));
    }
    const blind = writes.filter(({ reads }) => reads.length === 0);
    for (const read of blind.length > 0 ? [...this.reads.values()].flat() : []) {
      const isMoved = deletedKeys.has(read.key);
      const targets = blind.filter(({ schema }) => isMoved || schema === read.schema);
      if (targets.length === 0) continue;
      const reading = await read.compare();
      if (!reading.differences.some(mayBeLost)) continue;
      const check = isMoved ? checkMove : checkCopy;
      for (const { value } of targets) check(read, reading, parseValue(value));
    }
  }
}

async function checkSameKey(read: Read, value: StoredValue): Promise<void> {
  const { differences } = await read.compare();
  refuse(
    read,
    "set",
    differences.find((one) => isLost(one, value)),
  );
  // A stored 0 shows no conversion to cents, but the new value does.
  const written = await Reading.of(read.key, value, read.schema).catch(() => null);
  const before = { value: parseValue(read.value) };
  const isNew = ({ path, stored }: Difference) => !hasText(valueAt(before, path), textOf(stored));
  refuse(
    read,
    "set",
    written?.differences.find((one) => looksLikeInput(one) && isNew(one)),
  );
}

function checkMove(read: Read, reading: Reading, value: unknown): void {
  if (isAlike(value, reading)) {
    refuse(
      read,
      "moved",
      reading.differences.find((one) => isLost(one, value)),
    );
  } else if (isContainer(value)) {
    for (const field of Object.values(value)) checkMove(read, reading, field);
  }
}

function checkCopy(read: Read, reading: Reading, value: unknown): void {
  const isCopied = (one: Difference) =>
    looksLikeInput(one) &&
    one.kind === "converted" &&
    hasText(valueAt({ value }, one.path), one.text);
  refuse(read, "copied", reading.differences.find(isCopied));
}

/** Whether the value has most of the fields that were read, or equals a value without fields. */
function isAlike(value: unknown, { output }: Reading): boolean {
  if (!isContainer(output)) return hasText(value, textOf(output));
  const names = Object.keys(output);
  return names.filter((name) => fieldOf(value, name) !== undefined).length > names.length / 2;
}

const mayBeLost = (difference: Difference): boolean =>
  difference.kind === "hidden" ||
  concealsData(difference) ||
  looksLikeInput(difference) ||
  losesDetail(difference);

/** Whether the stored spelling says more than the output, as null, "007" or a time zone does. */
function losesDetail({ kind, read, stored }: Difference): boolean {
  if (kind !== "respelled" || read === undefined) return false;
  if (typeof stored !== "string") return stored === null;
  if (typeof read === "number") return `${read}` !== stored;
  return typeTag(read) === "Date" && /[+-]\d\d:?\d\d$|\.\d{4}/.test(stored.slice(10));
}

function isLost(difference: Difference, value: unknown): boolean {
  const { kind, path, stored } = difference;
  if (!mayBeLost(difference)) return false;
  const written = valueAt({ value }, path);
  if (hasText(written, textOf(stored))) return false;
  // Another value is deliberate, unless it belongs to an item that has moved.
  const isInArray = path.some((_, at) => Array.isArray(valueAt({ value }, path.slice(0, at))));
  if (kind === "respelled") return isInArray || hasText(written, difference.text);
  return kind !== "hidden" || written === undefined || isInArray;
}

function refuse({ key }: Read, verb: string, lost: Difference | undefined): void {
  if (lost === undefined) return;
  const issue =
    lost.kind === "hidden"
      ? issueAt(lost.path, "the schema hides this field, so it would be erased", KEEP_UNKNOWN)
      : issueAt(lost.path, "the schema changes this value when it reads it");
  throw invalidValue(key, [issue], "not_applied", `was not ${verb}`);
}
