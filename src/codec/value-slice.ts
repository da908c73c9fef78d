/** Values as they are stored, which the store copies from a command without decoding them. */

import { readUtf8 } from "../base/bytes";
import type { Value } from "../model/types";
import type { ByteSlice } from "./byte-writer";

/** A value stored inside a larger buffer. Text and JSON are in UTF-8. */
export interface ValueSlice extends ByteSlice {
  readonly kind: Value["kind"];
}

/** A slice that also serves as a `Value`. It is decoded only if something reads it as one. */
export class LazyText implements ValueSlice {
  #text: string | undefined;

  constructor(
    readonly kind: "text" | "json",
    readonly bytes: Uint8Array,
    readonly start: number,
    readonly end: number,
  ) {}

  get byteLength(): number {
    return this.end - this.start;
  }

  get text(): string {
    this.#text ??= readUtf8(this.bytes, this.start, this.end);
    return this.#text;
  }

  get json(): string {
    return this.text;
  }
}

const encoder = new TextEncoder();

/** Encodes a value as it is stored. */
export function valueInPlace(value: Value): ValueSlice {
  if (value instanceof LazyText) return value;
  const bytes =
    value.kind === "bytes"
      ? value.bytes
      : encoder.encode(value.kind === "text" ? value.text : value.json);
  return { kind: value.kind, bytes, start: 0, end: bytes.length };
}
