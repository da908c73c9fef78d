/**
 * Composable field codecs for the message tables in `messages.ts`. Each one writes and reads one
 * type of value. Reading throws `MalformedError`.
 */
import { leaseId } from "../model/types";
import { ByteReader } from "./byte-reader";
import { ByteWriter, type Field } from "./byte-writer";

/** The format version, which is the first element of every field list. */
export const FIELDS_VERSION = 1;

/** Shared between calls, which is safe because encoding is synchronous. */
const writer = new ByteWriter();

/** Encodes the version and `fields` as one msgpack array. */
export const packFields = (fields: readonly Field[]): Uint8Array =>
  writer
    .clear()
    .value([FIELDS_VERSION, ...fields])
    .take();

/** Returns a reader for the output of `packFields`. Throws `MalformedError`. */
export const unpackFields = (bytes: Uint8Array, subject: string): ByteReader =>
  openFields(new ByteReader(subject, bytes));

/** Reads the array header and checks the version. Throws `MalformedError`. */
export function openFields(reader: ByteReader): ByteReader {
  reader.list();
  const version = reader.integer();
  if (version !== FIELDS_VERSION) reader.fail(`version ${version} is not supported`);
  return reader;
}

export interface FieldType<T> {
  /** Adds the value to the fields of a message. */
  write(fields: Field[], value: T): void;
  read(reader: ByteReader): T;
}

const single = <T extends Field>(read: (reader: ByteReader) => T): FieldType<T> => ({
  write: (fields, value) => fields.push(value),
  read,
});

/** An integer from 0 to 2^53 - 1. */
export const integer = <T extends number = number>() => single((reader) => reader.integer() as T);
/** A safe integer, as two fields: whether it is negative, and its absolute value. */
export const signedInteger: FieldType<number> = {
  write: (fields, value) => fields.push(value < 0, Math.abs(value)),
  read: (reader) => (reader.boolean() ? -reader.positive() : reader.integer()),
};
/** A lease ID. */
export const lease = single((reader) => leaseId(reader.longInteger()));
/** A positive integer. */
export const positive = <T extends number = number>() => single((reader) => reader.positive() as T);
/** A string of at most `lengthMax` UTF-16 code units. */
export const text = <T extends string = string>(lengthMax: number) =>
  single((reader) => reader.text(lengthMax) as T);
export const boolean = single((reader) => reader.boolean());
/** Binary data. Reading returns a view of the input. */
export const bytes = single((reader) => reader.bytesField());
export const stringEnum = <Word extends string>(words: readonly Word[]) =>
  single((reader) => reader.word(words));

/** A single field, or null. */
export const orNull = <T>(type: FieldType<T>): FieldType<T | null> => ({
  write: (fields, value) => (value === null ? fields.push(null) : type.write(fields, value)),
  read: (reader) => (reader.nil() ? null : type.read(reader)),
});
/** An optional property, encoded as nil when it is absent. */
export const optional = <T>(type: FieldType<T>): FieldType<T | undefined> => ({
  write: (fields, value) => (value === undefined ? fields.push(null) : type.write(fields, value)),
  read: (reader) => (reader.nil() ? undefined : type.read(reader)),
});
/**
 * A field that earlier versions lack. `undefined` is omitted, so only a message's last field may be
 * `undefined`.
 */
export const appended = <T, Absent>(type: FieldType<T>, absent: Absent): FieldType<T | Absent> => ({
  write: (fields, value) => value !== undefined && type.write(fields, value as T),
  read: (reader) => (reader.isAtEnd ? absent : type.read(reader)),
});
/** A count followed by that many values. */
export const list = <T>(type: FieldType<T>): FieldType<readonly T[]> => ({
  write(fields, values) {
    fields.push(values.length);
    for (const value of values) type.write(fields, value);
  },
  read: (reader) => reader.items(() => type.read(reader), reader.integer()),
});
/** A string that is truncated to `lengthMax` when written. */
export const truncatedText = (lengthMax: number): FieldType<string> => ({
  write: (fields, value) => fields.push(value.slice(0, lengthMax).toWellFormed()),
  read: (reader) => reader.text(lengthMax),
});

/** The types of an object's properties, in the order in which they are written. */
export type Properties<T> = { readonly [Name in keyof T]-?: FieldType<T[Name]> };

export function object<T extends object>(properties: Properties<T>): FieldType<T> {
  const types = Object.entries(properties) as [keyof T, FieldType<T[keyof T]>][];
  return {
    write(fields, value) {
      for (const [name, type] of types) type.write(fields, value[name]);
    },
    read(reader) {
      const value = {} as T;
      for (const [name, type] of types) {
        const property = type.read(reader);
        if (property !== undefined) value[name] = property;
      }
      return value;
    },
  };
}

/** Adds validation to a field type. `validate` returns an error message, or false if valid. */
export const checked = <T>(
  { read, write }: FieldType<T>,
  validate: (value: T) => string | false,
): FieldType<T> => ({
  write,
  read(reader) {
    const value = read(reader);
    const reason = validate(value);
    return reason === false ? value : reader.fail(reason);
  },
});

type Without<T, Name extends PropertyKey> = T extends unknown ? Omit<T, Name> : never;
type Variant<T, Tag extends keyof T, Name> = Without<Extract<T, Readonly<Record<Tag, Name>>>, Tag>;

/** A tagged union, encoded as its `kind` followed by the fields of that variant. */
export function oneOf<T extends { readonly kind: string }>(
  kinds: {
    readonly [Kind in T["kind"]]: Properties<Variant<T, "kind", Kind>>;
  },
): FieldType<T> {
  const words = Object.keys(kinds) as T["kind"][];
  const types = new Map<string, FieldType<object>>(
    words.map((kind) => [kind, object(kinds[kind])]),
  );
  return {
    write(fields, value) {
      fields.push(value.kind);
      types.get(value.kind)?.write(fields, value);
    },
    read(reader) {
      const kind = reader.word(words);
      return { kind, ...types.get(kind)?.read(reader) } as T;
    },
  };
}

/** Maps each message type to its type code and its fields. Type codes are never reused. */
export type MessageTable<T extends { readonly type: string }> = {
  readonly [Type in T["type"]]: readonly [
    typeCode: number,
    fields: FieldType<Variant<T, "type", Type>>,
  ];
};

/** Codec for a set of message types that are identified by numeric kinds. */
export class MessageTypes<T extends { readonly type: string }> {
  /** The type code of each message type. */
  readonly kinds: Readonly<Record<T["type"], number>>;
  readonly #byType = new Map<string, FieldType<object>>();
  readonly #byKind = new Map<number, T["type"]>();

  constructor(table: MessageTable<T>) {
    const types = Object.keys(table) as T["type"][];
    this.kinds = Object.fromEntries(types.map((type) => [type, table[type][0]])) as Record<
      T["type"],
      number
    >;
    for (const type of types) {
      const [typeCode, fields] = table[type];
      this.#byKind.set(typeCode, type);
      this.#byType.set(type, fields);
    }
  }

  write(fields: Field[], message: T): void {
    this.#byType.get(message.type)?.write(fields, message);
  }

  read(reader: ByteReader, typeCode: number): T {
    const type = this.#byKind.get(typeCode) ?? reader.fail(`unknown kind ${typeCode}`);
    return Object.assign(this.#byType.get(type)?.read(reader) ?? {}, { type }) as T;
  }
}
