/** The TypeScript types of etcd's messages, derived from the tables in `tables.ts`. */
import type { Sequence } from "../../../base/sequence";
import type { UNRECOGNIZED } from "../../grpc/schema";
import type { ENUMS, MESSAGES } from "./tables";

/** `int64` and `uint64` map to `number`. IDs need all 64 bits, so they use the `big` types. */
interface Scalars {
  readonly bool: boolean;
  readonly string: string;
  readonly bytes: Uint8Array;
  readonly uint32: number;
  readonly int64: number;
  readonly uint64: number;
  readonly bigint64: bigint;
  readonly biguint64: bigint;
}

type Messages = typeof MESSAGES;
export type MessageName = keyof Messages;
type Enums = typeof ENUMS;

type Single<T, Nested> = T extends keyof Scalars
  ? Scalars[T]
  : T extends keyof Enums
    ? Enums[T][number] | typeof UNRECOGNIZED
    : Nested;
type ElementType<T> = T extends `repeated ${infer E}` ? E : T;
type TypeOf<F> = F extends readonly [number, infer T] ? T : never;

type ReadField<T> = T extends `repeated ${infer E}`
  ? readonly Single<E, Message<E>>[]
  : Single<T, Message<T> | null>;
/** A decoded message. A missing field has its zero value, and a missing message is null. */
export type Message<N> = N extends MessageName
  ? { readonly [F in keyof Messages[N]]: ReadField<TypeOf<Messages[N][F]>> }
  : never;

/** The lists whose length grows with the data. They may compute their elements on demand. */
type LongList = "repeated Event" | "repeated KeyValue" | "repeated LeaseStatus" | "repeated bytes";
type WrittenElement<T> = Single<ElementType<T>, Draft<ElementType<T>>>;
type WrittenField<T> = T extends LongList
  ? Sequence<WrittenElement<T>>
  : T extends `repeated ${string}`
    ? readonly WrittenElement<T>[]
    : Single<T, Draft<T> | null>;
/** A message to encode. Omitted fields have their zero value. */
export type Draft<N> = N extends MessageName
  ? { readonly [F in keyof Messages[N]]?: WrittenField<TypeOf<Messages[N][F]>> | undefined }
  : never;
