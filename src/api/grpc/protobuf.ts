/** A table-driven codec for protobuf's binary format. Source: protobuf.dev, "Encoding". */
import { assert } from "../../base/assert";
import { isSequence } from "../../base/sequence";
import type { Sliced } from "../../base/sliced";
import { ChunkWriter } from "./chunk-writer";
import {
  type EnumTables,
  MalformedMessage,
  type MessageTables,
  messageFields,
  UNRECOGNIZED,
} from "./schema";
import { LENGTH_DELIMITED, Reader, TWO_POW_32, VARINT, Writer } from "./wire";

/** The maximum nesting depth, which is the same as in the official decoders. */
export const DEPTH_MAX = 100;

/** A message contains more nested messages than its reader accepts. */
export class TooManyMessages extends MalformedMessage {}

const NO_BYTES = new Uint8Array(0);
const NONE: readonly unknown[] = [];

/** Two views of one buffer, to convert a 64-bit integer to and from its halves, low first. */
const whole = new BigUint64Array(1);
const halves = new Uint32Array(whole.buffer);
const textDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const textEncoder = new TextEncoder();

/** Reads and writes the values of one type. */
interface Codec {
  readonly wireType: number;
  /** The default value of a missing field. */
  readonly zero: unknown;
  read(reader: Reader): unknown;
  write(writer: Writer, value: unknown): void;
}

const varint = <T>(
  zero: T,
  read: (low: number, high: number) => T,
  write: (writer: Writer, value: T) => void,
): Codec => ({
  wireType: VARINT,
  zero,
  read(reader) {
    reader.varint();
    return read(reader.low, reader.high);
  },
  write(writer, value: T) {
    write(writer, value);
  },
});

const number = (read: (low: number, high: number) => number) =>
  varint(0, read, (writer, value) => writer.number(value));

const big = (read: (bits: bigint) => bigint) =>
  varint(
    0n,
    (low, high) => {
      halves[0] = low;
      halves[1] = high;
      return read(whole[0] ?? 0n);
    },
    (writer, value) => {
      whole[0] = value;
      writer.varint(halves[0] ?? 0, halves[1] ?? 0);
    },
  );

const scalarCodecs = new Map<string, Codec>([
  [
    "bool",
    varint(
      false,
      (low, high) => low !== 0 || high !== 0,
      (writer, value) => writer.number(value ? 1 : 0),
    ),
  ],
  ["uint32", number((low) => low)],
  ["uint64", number((low, high) => high * TWO_POW_32 + low)],
  ["int64", number((low, high) => (high | 0) * TWO_POW_32 + low)],
  ["biguint64", big((bits) => bits)],
  ["bigint64", big((bits) => BigInt.asIntN(64, bits))],
  [
    "bytes",
    {
      wireType: LENGTH_DELIMITED,
      zero: NO_BYTES,
      read: (reader) => reader.next(),
      write: (writer, value: Uint8Array) => writer.lengthDelimited(value),
    },
  ],
  [
    "string",
    {
      wireType: LENGTH_DELIMITED,
      zero: "",
      read: (reader) => readText(reader.next()),
      write: (writer, value: string) => writer.lengthDelimited(textEncoder.encode(value)),
    },
  ],
]);

function readText(bytes: Uint8Array): string {
  try {
    return textDecoder.decode(bytes);
  } catch {
    throw new MalformedMessage("a string is not UTF-8");
  }
}

const enumCodec = (names: readonly string[]): Codec =>
  varint(
    names[0] ?? UNRECOGNIZED,
    (low) => names[low] ?? UNRECOGNIZED,
    (writer, name) => writer.number(names.indexOf(name)),
  );

interface FieldCodec {
  readonly name: string;
  /** The field number and wire type, which precede the value. */
  readonly tag: number;
  readonly isRepeated: boolean;
  readonly codec: Codec;
}

type Fields = Record<string, unknown>;

/** Reads and writes one message type, at the top level or nested. */
class MessageCodec implements Codec {
  readonly wireType = LENGTH_DELIMITED;
  readonly zero = null;
  private fields: readonly FieldCodec[] = [];
  private readonly byNumber: FieldCodec[] = [];
  private empty: Fields = {};
  /** Whether it contains other messages or lists, and so can have any size. */
  private isComposite = false;

  /** Sets the fields. This is separate from the constructor because messages are recursive. */
  define(fields: readonly FieldCodec[]): void {
    this.fields = fields;
    this.isComposite = fields.some((one) => one.isRepeated || one.codec instanceof MessageCodec);
    for (const field of fields) this.byNumber[field.tag >>> 3] = field;
    this.empty = Object.fromEntries(
      fields.map(({ name, isRepeated, codec }) => [name, isRepeated ? NONE : codec.zero]),
    );
  }

  read(reader: Reader): Fields {
    if (--reader.messagesLeft < 0) throw new TooManyMessages("too many nested messages");
    const outerEnd = reader.end;
    reader.end = reader.readFieldEnd();
    const message = this.readFields(reader);
    reader.end = outerEnd;
    return message;
  }

  readFields(reader: Reader): Fields {
    if (++reader.depth > DEPTH_MAX) throw new MalformedMessage("the message is nested too deeply");
    const message = { ...this.empty };
    while (reader.at < reader.end) {
      reader.varint();
      const wireType = reader.low & 7;
      const field = this.byNumber[reader.low >>> 3];
      if (field === undefined) reader.skip(wireType);
      else if (field.isRepeated) readElements(field, wireType, reader, message);
      else message[field.name] = readValue(field, wireType, reader);
    }
    reader.depth--;
    return message;
  }

  /** `writer` runs back to front, so the last field is written first, and the length last. */
  write(writer: Writer, message: Fields): void {
    const end = writer.length;
    this.writeFields(writer, message);
    writer.number(writer.length - end);
  }

  writeFields(writer: Writer, message: Fields): void {
    for (let at = this.fields.length - 1; at >= 0; at--) {
      const field = this.fields[at];
      if (field !== undefined) writeField(field, writer, message[field.name]);
    }
  }

  /** Writes the same bytes as `writeFields`, but front to back, and can pause after each value. */
  *writeInSlices(out: ChunkWriter, message: Fields): Sliced<void> {
    for (const field of this.fields) {
      const { codec, tag } = field;
      const value = message[field.name];
      if (value === undefined || value === codec.zero) continue;
      if (value instanceof Uint8Array && value.length === 0) continue;
      for (const element of isSequence(value) ? value : [value]) {
        if (codec instanceof MessageCodec && codec.isComposite) {
          const end = out.beginNested(tag);
          yield* codec.writeInSlices(out, element as Fields);
          end();
        } else {
          codec.write(out.piece, element);
          out.piece.number(tag);
          yield 1 + out.appendPiece() / 1024;
        }
      }
    }
  }
}

function readValue({ name, codec }: FieldCodec, wireType: number, reader: Reader): unknown {
  if (wireType === codec.wireType) return codec.read(reader);
  throw new MalformedMessage(`${name} has the wrong wire type`);
}

/** Reads one element, or several numbers that are packed into one value. */
function readElements(field: FieldCodec, wireType: number, reader: Reader, message: Fields): void {
  const known = message[field.name];
  const elements: unknown[] = Array.isArray(known) && known !== NONE ? known : [];
  message[field.name] = elements;
  if (wireType === LENGTH_DELIMITED && field.codec.wireType === VARINT) {
    const end = reader.readFieldEnd();
    while (reader.at < end) elements.push(field.codec.read(reader));
    if (reader.at > end) throw new MalformedMessage(`${field.name} ends within a number`);
  } else elements.push(readValue(field, wireType, reader));
}

/** Omits zero values, except as elements of a list. */
function writeField({ codec, isRepeated, tag }: FieldCodec, writer: Writer, value: unknown): void {
  if (value === undefined || value === codec.zero) return;
  if (isRepeated && isSequence(value)) {
    for (let at = value.length - 1; at >= 0; at--) {
      codec.write(writer, value.at(at));
      writer.number(tag);
    }
  } else if (!(value instanceof Uint8Array && value.length === 0)) {
    codec.write(writer, value);
    writer.number(tag);
  }
}

export interface LargeMessage {
  readonly byteLength: number;
  readonly chunks: Iterable<Uint8Array>;
}

/** Encodes and decodes the messages of one set of tables. */
export class Protobuf {
  readonly #messages: ReadonlyMap<string, MessageCodec>;
  readonly #writer = new Writer();

  constructor(tables: MessageTables, enums: EnumTables) {
    this.#messages = new Map(Object.keys(tables).map((name) => [name, new MessageCodec()]));
    const codecs = new Map<string, Codec>([...scalarCodecs, ...this.#messages]);
    for (const [name, values] of Object.entries(enums)) codecs.set(name, enumCodec(values));
    for (const [message, codecOfMessage] of this.#messages) {
      codecOfMessage.define(
        (messageFields(tables, message) ?? []).map(({ name, number, type, isRepeated }) => {
          const codec = codecs.get(type);
          assert(codec !== undefined, `${message}.${name} has an unknown type: ${type}`);
          return { name, tag: (number << 3) | codec.wireType, isRepeated, codec };
        }),
      );
    }
  }

  /**
   * Skips unknown fields. Decoded `bytes` fields share memory with the input. Throws
   * `MalformedMessage`.
   */
  decode(name: string, bytes: Uint8Array, nestedMessagesMax = Number.POSITIVE_INFINITY): Fields {
    const reader = new Reader(bytes);
    reader.messagesLeft = nestedMessagesMax;
    return this.#codecFor(name).readFields(reader);
  }

  /** The result begins with `reservedBytes` that the caller can fill. */
  encode(name: string, message: object, reservedBytes = 0): Uint8Array {
    this.#writer.clear();
    this.#codecFor(name).writeFields(this.#writer, message as Fields);
    return this.#writer.written(reservedBytes);
  }

  /**
   * Measures a message of any size. Returns its length, and its bytes in chunks that are encoded on
   * demand. The message must not change meanwhile.
   */
  *encodeLarge(name: string, message: object, hasMemory = true): Sliced<LargeMessage> {
    const write = (out: ChunkWriter) => this.#codecFor(name).writeInSlices(out, message as Fields);
    const first = new ChunkWriter(undefined, hasMemory);
    yield* write(first);
    return { byteLength: first.byteLength, chunks: first.chunks(write) };
  }

  #codecFor(name: string): MessageCodec {
    const codec = this.#messages.get(name);
    assert(codec !== undefined, `there is no message ${name}`);
    return codec;
  }
}
