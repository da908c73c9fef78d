/**
 * Types of fields, of which the tables of `messages.ts` are made: each knows how a value is written
 * and how it is read again. Reading throws `MalformedError`.
 */
import { leaseId } from "../model/types";
import { ByteReader } from "./byte-reader";
import { ByteWriter, type Field } from "./byte-writer";

/** The version that begins each list of fields. */
export const FIELDS_VERSION = 1;

/** Used again for each list, because nothing else runs meanwhile. */
const writer = new ByteWriter();

/** One msgpack list: the version, then `fields`. */
export const packFields = (fields: readonly Field[]): Uint8Array =>
  writer.value([FIELDS_VERSION, ...fields]).take();

/** Opens what `packFields` wrote. Errors: `MalformedError`. */
export const unpackFields = (bytes: Uint8Array, subject: string): ByteReader =>
  openFields(new ByteReader(subject, bytes));

/** Passes the version of the list at which `reader` stands. Errors: `MalformedError`. */
export function openFields(reader: ByteReader): ByteReader {
  reader.list();
  const version = reader.integer();
  if (version !== FIELDS_VERSION) reader.fail(`version ${version} is not spoken here`);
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

/** A whole number from 0 to 2^53 - 1. */
export const integer = <T extends number = number>() => single((reader) => reader.integer() as T);
/** A lease's number. */
export const lease = single((reader) => leaseId(reader.longInteger()));
/** A whole number from 1. */
export const positive = <T extends number = number>() => single((reader) => reader.positive() as T);
/** Text of at most `lengthMax` UTF-16 units. */
export const text = <T extends string = string>(lengthMax: number) =>
  single((reader) => reader.text(lengthMax) as T);
export const boolean = single((reader) => reader.boolean());
/** A view of the bytes that are read from. */
export const bytes = single((reader) => reader.bytesField());
export const word = <Word extends string>(words: readonly Word[]) =>
  single((reader) => reader.word(words));

/** A single field, or null. */
export const orNull = <T>(type: FieldType<T>): FieldType<T | null> => ({
  write: (fields, value) => (value === null ? fields.push(null) : type.write(fields, value)),
  read: (reader) => (reader.nil() ? null : type.read(reader)),
});
/** A single field, or null for a property that is left out. */
export const optional = <T>(type: FieldType<T>): FieldType<T | undefined> => ({
  write: (fields, value) => (value === undefined ? fields.push(null) : type.write(fields, value)),
  read: (reader) => (reader.nil() ? undefined : type.read(reader)),
});
/** A field that earlier versions lack. Only the last may be `undefined`, which is not written. */
export const appended = <T, Absent>(type: FieldType<T>, absent: Absent): FieldType<T | Absent> => ({
  write: (fields, value) => value !== undefined && type.write(fields, value as T),
  read: (reader) => (reader.isAtEnd ? absent : type.read(reader)),
});
/** Any number of values, after their count. */
export const list = <T>(type: FieldType<T>): FieldType<readonly T[]> => ({
  write(fields, values) {
    fields.push(values.length);
    for (const value of values) type.write(fields, value);
  },
  read: (reader) => reader.items(() => type.read(reader), reader.integer()),
});
/** Text that is cut where it is too long. */
export const cutText = (lengthMax: number): FieldType<string> => ({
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

/** The same value, but malformed where `whyNot` names a reason. */
export const checked = <T>(
  { read, write }: FieldType<T>,
  whyNot: (value: T) => string | false,
): FieldType<T> => ({
  write,
  read(reader) {
    const value = read(reader);
    const reason = whyNot(value);
    return reason === false ? value : reader.fail(reason);
  },
});

type Without<T, Name extends PropertyKey> = T extends unknown ? Omit<T, Name> : never;
type Of<T, Tag extends keyof T, Name> = Without<Extract<T, Readonly<Record<Tag, Name>>>, Tag>;

/** One of several objects, behind the word for its kind. */
export function oneOf<T extends { readonly kind: string }>(
  kinds: {
    readonly [Kind in T["kind"]]: Properties<Of<T, "kind", Kind>>;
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

/** For each type of message its number, which is never given to another, and its fields. */
export type MessageTable<T extends { readonly type: string }> = {
  readonly [Type in T["type"]]: readonly [kind: number, fields: FieldType<Of<T, "type", Type>>];
};

/** Messages of several types, told apart by numbers. */
export class MessageTypes<T extends { readonly type: string }> {
  /** By the names of the types. */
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
      const [kind, fields] = table[type];
      this.#byKind.set(kind, type);
      this.#byType.set(type, fields);
    }
  }

  write(fields: Field[], message: T): void {
    this.#byType.get(message.type)?.write(fields, message);
  }

  read(reader: ByteReader, kind: number): T {
    const type = this.#byKind.get(kind) ?? reader.fail(`unknown kind ${kind}`);
    return { ...this.#byType.get(type)?.read(reader), type } as T;
  }
}
