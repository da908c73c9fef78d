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

/** An item of a response with its value as it was stored: bytes where `encoding` says base64. */
export function decodedItem<Item extends object>(item: Item): Item {
  if (!("encoding" in item && "value" in item)) return item;
  const { encoding: _, ...rest } = item;
  return { ...rest, value: bytesOfBase64(String(item.value)) } as Item;
}

/** Without `Buffer`, which browsers lack. */
export const base64OfBytes = (bytes: Uint8Array): string =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
const bytesOfBase64 = (text: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
