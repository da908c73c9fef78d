/** Values as a program has them and as JSON carries them. */
import { JsonText } from "../base/json-parts";

export { JsonText };

/** Any JSON value. */
export type JsonValue =
  | string
  | number
  | boolean
  | null
  | readonly JsonValue[]
  | { readonly [name: string]: JsonValue };

/** What a key holds. */
export type StoredValue = JsonValue | Uint8Array<ArrayBuffer>;

/** What `set` takes. */
export type NewValue = StoredValue | JsonText;

/**
 * Finds in a type what no value of it can be stored with: `never` stands in its place. Interfaces
 * are no `JsonValue`, because they lack an index signature. A member that is undefined is left out.
 */
export type Storable<Value> = Value extends NewValue | { toJSON(): unknown }
  ? Value
  : Value extends undefined | bigint | symbol | Unstorable
    ? never
    : Value extends readonly unknown[]
      ? { [Index in keyof Value]: Storable<Value[Index]> }
      : { [Name in keyof Value]: Storable<Value[Name]> | Extract<Value[Name], undefined> };
type Unstorable =
  | ((...given: never[]) => unknown)
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | PromiseLike<unknown>
  | ArrayBufferLike
  | ArrayBufferView
  | Error;

/** An item as JSON carries it; `encoding` is there exactly where `value` stands for bytes. */
export type Encoded<Item> = Omit<Item, "value"> & {
  readonly value?: unknown;
  readonly encoding?: "base64" | undefined;
};

/** Bytes are told from text by `encoding`; the rest is JSON, since JSON carried it. */
export const storedValue = ({ encoding, value }: Encoded<unknown>): StoredValue =>
  encoding === "base64" ? bytesOfBase64(String(value)) : (value as JsonValue);

/** Without `Buffer`, which browsers lack. */
export const base64OfBytes = (bytes: Uint8Array): string =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
const bytesOfBase64 = (text: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
