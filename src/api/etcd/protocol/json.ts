/**
 * Encodes messages as etcd's JSON gateway does: bytes as base64, 64-bit integers as strings, and
 * zero values omitted. Source: protobuf.dev, "ProtoJSON".
 */

import { assert } from "../../../base/assert";
import { fromAnyBase64, toBase64 } from "../../../base/bytes";
import { describeJsonError } from "../../../base/json/errors";
import { isSequence } from "../../../base/sequence";
import { messageOf } from "../../../base/thrown";
import { MalformedMessage, messageFields, UNRECOGNIZED } from "../../grpc/schema";
import type { Draft, Message, MessageName } from "./messages";
import { ENUMS, MESSAGES } from "./tables";

export type Json = string | number | boolean | null | readonly Json[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: Json;
}
type Fields = Readonly<Record<string, unknown>>;

/** Converts the values of one protobuf type to and from JSON. */
interface JsonCodec {
  /** The default value of a missing field. */
  readonly zero: unknown;
  toJson(value: unknown): Json;
  /** Returns undefined if the value is not valid for the type. */
  fromJson(value: unknown): unknown;
}

/** Accepts numbers and decimal strings. A value that `truncate` changes is out of range. */
const integer = (zero: 0 | 0n, truncate: (value: bigint) => bigint): JsonCodec => ({
  zero,
  toJson: String,
  fromJson(value) {
    const read = parseInteger(value);
    if (read === undefined || truncate(read) !== read) return undefined;
    return zero === 0 ? Number(read) : read;
  },
});

function parseInteger(value: unknown): bigint | undefined {
  if (typeof value === "bigint") return value;
  if (typeof value === "number") return Number.isInteger(value) ? BigInt(value) : undefined;
  return typeof value === "string" && /^-?\d{1,20}$/.test(value) ? BigInt(value) : undefined;
}

const signed = (value: bigint) => BigInt.asIntN(64, value);
const unsigned = (value: bigint) => BigInt.asUintN(64, value);

/**
 * Decodes standard or URL-safe base64, with or without padding and line breaks. Returns undefined
 * if decoding would drop bits. Otherwise keys that a user forgot to encode, such as `name5` and
 * `name6`, would collide.
 */
function parseBase64(text: string): Uint8Array | undefined {
  return fromAnyBase64(text.replace(/[\r\n]/g, "")) ?? undefined;
}

const codecs = new Map<string, JsonCodec>([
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
      fromJson: (value) => (typeof value === "string" ? parseBase64(value) : undefined),
    },
  ],
  ["uint32", { ...integer(0, (value) => BigInt.asUintN(32, value)), toJson: Number }],
  ["int64", integer(0, signed)],
  ["uint64", integer(0, unsigned)],
  ["bigint64", integer(0n, signed)],
  ["biguint64", integer(0n, unsigned)],
]);

/** Accepts an enum value by name or by number. */
const enumCodec = (names: readonly string[]): JsonCodec => ({
  zero: names[0],
  toJson: String,
  fromJson(value) {
    if (typeof value === "number") return names[value] ?? UNRECOGNIZED;
    return typeof value === "string" && names.includes(value) ? value : undefined;
  },
});
for (const [name, names] of Object.entries(ENUMS)) codecs.set(name, enumCodec(names));

interface JsonField {
  readonly name: string;
  readonly camelCase: string;
  readonly type: string;
  readonly isRepeated: boolean;
  readonly codec: JsonCodec;
}

const fields = new Map<string, readonly JsonField[]>();
for (const message of Object.keys(MESSAGES)) {
  codecs.set(message, {
    zero: null,
    toJson: (value: Fields) => writeFields(message, value),
    fromJson: (value) =>
      typeof value === "object" && value !== null ? readFields(message, { ...value }) : undefined,
  });
}
for (const message of Object.keys(MESSAGES)) {
  const jsonFields = (messageFields(MESSAGES, message) ?? []).map(({ name, type, isRepeated }) => {
    const codec = codecs.get(type);
    assert(codec !== undefined, `${message}.${name} has an unknown type: ${type}`);
    const camelCase = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    return { name, camelCase, type, isRepeated, codec };
  });
  fields.set(message, jsonFields);
}

function writeFields(message: string, value: Fields): JsonObject {
  const written: Record<string, Json> = {};
  for (const { name, isRepeated, codec } of fields.get(message) ?? []) {
    const field = value[name];
    if (field === undefined || field === codec.zero) continue;
    if (isRepeated) {
      if (isSequence(field) && field.length > 0) written[name] = Array.from(field, codec.toJson);
    } else if (!(field instanceof Uint8Array && field.length === 0)) {
      written[name] = codec.toJson(field);
    }
  }
  return written;
}

function readFields(message: string, json: Fields): Fields {
  const read: Record<string, unknown> = {};
  for (const { name, camelCase, isRepeated, codec } of fields.get(message) ?? []) {
    const given = json[name] ?? json[camelCase] ?? null;
    const readElement = (value: unknown) => {
      const element = codec.fromJson(value);
      if (element === undefined) throw new MalformedMessage(`invalid value for field ${name}`);
      return element;
    };
    if (isRepeated) {
      if (given !== null && !Array.isArray(given)) {
        throw new MalformedMessage(`${name} must be a list`);
      }
      read[name] = (given ?? []).map(readElement);
    } else read[name] = given === null ? codec.zero : readElement(given);
  }
  return read;
}

/** Omits zero values, except as elements of a list. */
export const toJson = <N extends MessageName>(name: N, message: Draft<N>): JsonObject =>
  writeFields(name, message);

/** The messages that contain other messages or lists, and so can have any size. */
const COMPOSITE = new Set(
  [...fields]
    .filter(([, own]) => own.some(({ isRepeated, type }) => isRepeated || fields.has(type)))
    .map(([message]) => message),
);

/** Yields the text of `toJson` in pieces, and reads each element of a list only when it is due. */
export function* toJsonPieces(message: string, value: object): Generator<string, void> {
  let separator = "{";
  for (const { name, type, isRepeated, codec } of fields.get(message) ?? []) {
    const field = (value as Fields)[name];
    const isEmpty = (isSequence(field) || field instanceof Uint8Array) && field.length === 0;
    if (field === undefined || field === codec.zero || isEmpty) continue;
    let before = `${separator}"${name}":${isRepeated ? "[" : ""}`;
    separator = ",";
    for (const element of isSequence(field) ? field : [field]) {
      if (COMPOSITE.has(type)) {
        yield before;
        yield* toJsonPieces(type, element as object);
      } else yield before + JSON.stringify(codec.toJson(element));
      before = ",";
    }
    if (isRepeated) yield "]";
  }
  yield separator === "{" ? "{}" : "}";
}

/** A `JSON.parse` reviver that returns a bigint for integers that a double would round. */
const reviveBigInt = (_: string, value: unknown, { source }: { source?: string } = {}): unknown =>
  typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d{1,20}$/.test(source ?? "")
    ? BigInt(source ?? "")
    : value;

/**
 * Ignores unknown fields, and parses an empty body as an empty message. Throws `MalformedMessage`.
 */
export function fromJson<N extends MessageName>(name: N, text: string): Message<N> {
  try {
    const json: unknown = text.trim() === "" ? {} : JSON.parse(text, reviveBigInt);
    if (typeof json !== "object" || json === null || Array.isArray(json)) {
      throw new MalformedMessage("the body must be a JSON object");
    }
    return readFields(name, { ...json }) as Message<N>;
  } catch (error) {
    if (error instanceof MalformedMessage) throw error;
    const syntax = error instanceof SyntaxError ? describeJsonError(text) : null;
    if (syntax !== null) throw new MalformedMessage(`the body is not JSON: ${syntax}`);
    throw new MalformedMessage(messageOf(error));
  }
}
