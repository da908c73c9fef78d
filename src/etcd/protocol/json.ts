/**
 * Messages as etcd's JSON gateway spells them: bytes in base64, 64-bit numbers as texts, and no
 * zero values. Source: protobuf.dev, "ProtoJSON".
 */

import { assert } from "../../base/assert";
import { fromAnyBase64, toBase64 } from "../../base/bytes";
import { describeJsonError } from "../../base/json-errors";
import { fieldsOf, MalformedMessage, UNRECOGNIZED } from "../../grpc/schema";
import type { Draft, Message, MessageName } from "./messages";
import { ENUMS, MESSAGES } from "./tables";

export type Json = string | number | boolean | null | readonly Json[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: Json;
}
type Fields = Readonly<Record<string, unknown>>;

/** How the values of one type are spelled. */
interface Spelling {
  /** What a missing field is read as. */
  readonly zero: unknown;
  toJson(value: unknown): Json;
  /** undefined where the value doesn't fit the type. */
  fromJson(value: unknown): unknown;
}

/** Numbers and texts of digits, as far as `limit` leaves them as they are. */
const integer = (zero: 0 | 0n, limit: (value: bigint) => bigint): Spelling => ({
  zero,
  toJson: String,
  fromJson(value) {
    const read = integerOf(value);
    if (read === undefined || limit(read) !== read) return undefined;
    return zero === 0 ? Number(read) : read;
  },
});

function integerOf(value: unknown): bigint | undefined {
  if (typeof value === "bigint") return value;
  if (typeof value === "number") return Number.isInteger(value) ? BigInt(value) : undefined;
  return typeof value === "string" && /^-?\d{1,20}$/.test(value) ? BigInt(value) : undefined;
}

const signed = (value: bigint) => BigInt.asIntN(64, value);
const unsigned = (value: bigint) => BigInt.asUintN(64, value);

/**
 * Reads standard base64 or the one for URLs, with or without padding, and also if it is broken into
 * lines. Undefined where letters would be lost: of keys that somebody forgot to encode, `name5` and
 * `name6` would be one.
 */
function bytesOfBase64(text: string): Uint8Array | undefined {
  return fromAnyBase64(text.replace(/[\r\n]/g, "")) ?? undefined;
}

const spellings = new Map<string, Spelling>([
  [
    "bool",
    {
      zero: false,
      toJson: (value) => value === true,
      fromJson: (value) => (typeof value === "boolean" ? value : undefined),
    },
  ],
  [
    "string",
    {
      zero: "",
      toJson: String,
      fromJson: (value) => (typeof value === "string" ? value : undefined),
    },
  ],
  [
    "bytes",
    {
      zero: new Uint8Array(0),
      toJson: (value: Uint8Array) => toBase64(value),
      fromJson: (value) => (typeof value === "string" ? bytesOfBase64(value) : undefined),
    },
  ],
  ["uint32", { ...integer(0, (value) => BigInt.asUintN(32, value)), toJson: Number }],
  ["int64", integer(0, signed)],
  ["uint64", integer(0, unsigned)],
  ["bigint64", integer(0n, signed)],
  ["biguint64", integer(0n, unsigned)],
]);

/** By name, or by number. */
const enumSpelling = (names: readonly string[]): Spelling => ({
  zero: names[0],
  toJson: String,
  fromJson(value) {
    if (typeof value === "number") return names[value] ?? UNRECOGNIZED;
    return typeof value === "string" && names.includes(value) ? value : undefined;
  },
});
for (const [name, names] of Object.entries(ENUMS)) spellings.set(name, enumSpelling(names));

interface SpelledField {
  readonly name: string;
  readonly camelCase: string;
  readonly isRepeated: boolean;
  readonly spelling: Spelling;
}

const fields = new Map<string, readonly SpelledField[]>();
for (const message of Object.keys(MESSAGES)) {
  spellings.set(message, {
    zero: null,
    toJson: (value: Fields) => writeFields(message, value),
    fromJson: (value) =>
      typeof value === "object" && value !== null ? readFields(message, { ...value }) : undefined,
  });
}
for (const message of Object.keys(MESSAGES)) {
  const spelled = (fieldsOf(MESSAGES, message) ?? []).map(({ name, type, isRepeated }) => {
    const spelling = spellings.get(type);
    assert(spelling !== undefined, `${message}.${name} has an unknown type: ${type}`);
    const camelCase = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    return { name, camelCase, isRepeated, spelling };
  });
  fields.set(message, spelled);
}

function writeFields(message: string, value: Fields): JsonObject {
  const written: Record<string, Json> = {};
  for (const { name, isRepeated, spelling } of fields.get(message) ?? []) {
    const field = value[name];
    if (field === undefined || field === spelling.zero) continue;
    if (isRepeated) {
      const elements: readonly unknown[] = Array.isArray(field) ? field : [];
      if (elements.length > 0) written[name] = elements.map((one) => spelling.toJson(one));
    } else if (!(field instanceof Uint8Array && field.length === 0)) {
      written[name] = spelling.toJson(field);
    }
  }
  return written;
}

function readFields(message: string, json: Fields): Fields {
  const read: Record<string, unknown> = {};
  for (const { name, camelCase, isRepeated, spelling } of fields.get(message) ?? []) {
    const given = json[name] ?? json[camelCase] ?? null;
    const one = (value: unknown) => {
      const element = spelling.fromJson(value);
      if (element === undefined) throw new MalformedMessage(`invalid value for field ${name}`);
      return element;
    };
    if (isRepeated) {
      if (given !== null && !Array.isArray(given)) {
        throw new MalformedMessage(`${name} must be a list`);
      }
      read[name] = (given ?? []).map(one);
    } else read[name] = given === null ? spelling.zero : one(given);
  }
  return read;
}

/** Zero values are left out, but not as elements of a list. */
export const toJson = <N extends MessageName>(name: N, message: Draft<N>): JsonObject =>
  writeFields(name, message);

/** Keeps whole numbers that a double would round. */
const exactly = (_: string, value: unknown, { source }: { source?: string } = {}): unknown =>
  typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d{1,20}$/.test(source ?? "")
    ? BigInt(source ?? "")
    : value;

/**
 * Unknown fields are ignored. No text at all is an empty message.
 * **Errors**: `MalformedMessage`.
 */
export function fromJson<N extends MessageName>(name: N, text: string): Message<N> {
  try {
    const json: unknown = text.trim() === "" ? {} : JSON.parse(text, exactly);
    if (typeof json !== "object" || json === null || Array.isArray(json)) {
      throw new MalformedMessage("the body must be a JSON object");
    }
    return readFields(name, { ...json }) as Message<N>;
  } catch (error) {
    if (error instanceof MalformedMessage) throw error;
    const syntax = error instanceof SyntaxError ? describeJsonError(text) : null;
    if (syntax !== null) throw new MalformedMessage(`the body is not JSON: ${syntax}`);
    throw new MalformedMessage(error instanceof Error ? error.message : String(error));
  }
}
