/** An in-memory HTTP/2 client that can send any frame and records the frames it receives. */

import type { Calls } from "../../../src/api/etcd/calls";
import { etcdGrpc } from "../../../src/api/etcd/grpc";
import { decode, encode } from "../../../src/api/etcd/protocol/binary";
import type { MessageName } from "../../../src/api/etcd/protocol/messages";
import type { MessageMemory } from "../../../src/api/grpc/calls";
import { Http2Connection } from "../../../src/api/grpc/h2/connection";
import { FLAG, FRAME } from "../../../src/api/grpc/h2/frames";
import { encodeHeaders, HeaderDecoder } from "../../../src/api/grpc/h2/hpack";
import type { CreditPool } from "../../../src/api/grpc/h2/intake";
import type { Turns } from "../../../src/base/turns";

export interface Frame {
  readonly type: string;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

const TYPES = Object.fromEntries(Object.entries(FRAME).map(([name, type]) => [type, name]));

export const uint32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
};

export const setting = (id: number, value: number): Buffer =>
  Buffer.concat([Buffer.from([0, id]), uint32(value)]);

/** A message with its prefix. */
export const framed = (message: Uint8Array, isCompressed = false): Buffer =>
  Buffer.concat([Buffer.from([isCompressed ? 1 : 0]), uint32(message.length), message]);

/** Waits until chained promises have produced their responses. */
export const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Header fields, which may have several values. */
type MoreFields = Readonly<Record<string, string | readonly string[]>>;

export class FrameClient {
  readonly connection: Http2Connection;
  /** How many more bytes the transport accepts. */
  capacity = Number.POSITIVE_INFINITY;
  isEnded = false;
  private received: Uint8Array[] = [];
  private readonly decoder = new HeaderDecoder();

  constructor(
    calls: Calls,
    memory?: MessageMemory,
    address?: string,
    turns?: Turns,
    pool?: CreditPool,
  ) {
    const accept = etcdGrpc(calls, undefined, undefined, undefined, memory, turns);
    const transport = {
      write: (bytes: Uint8Array) => {
        const taken = Math.min(this.capacity, bytes.length);
        this.received.push(Uint8Array.from(bytes.subarray(0, taken)));
        this.capacity -= taken;
        return taken;
      },
      end: () => {
        this.isEnded = true;
      },
    };
    this.connection = new Http2Connection(
      transport,
      (stream, fields) => accept(stream, fields, null, address),
      pool,
    );
    this.send(FRAME.SETTINGS, 0, 0);
  }

  send(type: number, flags: number, stream: number, payload: Uint8Array = Buffer.alloc(0)): void {
    const header = Buffer.concat([uint32(payload.length).subarray(1), Buffer.from([type, flags])]);
    this.connection.receive(Buffer.concat([header, uint32(stream), payload]));
  }

  /** Lets the transport accept `bytes` more. */
  drain(bytes = Number.POSITIVE_INFINITY): void {
    this.capacity = bytes;
    this.connection.drained();
  }

  open(stream: number, path: string, more: MoreFields = {}): void {
    const fields = {
      ":method": "POST",
      ":scheme": "http",
      ":path": `/etcdserverpb.${path}`,
      "content-type": "application/grpc",
      ...more,
    };
    const list = Object.entries(fields).flatMap(([name, values]) =>
      [values].flat().map((value) => ({ name, value })),
    );
    const block = encodeHeaders(list);
    const rest = block.subarray(16_384);
    const flags = rest.length === 0 ? FLAG.END_HEADERS : 0;
    this.send(FRAME.HEADERS, flags, stream, block.subarray(0, 16_384));
    if (rest.length > 0) this.send(FRAME.CONTINUATION, FLAG.END_HEADERS, stream, rest);
  }

  /** Sends a complete call with one request. */
  call(stream: number, path: string, request: Uint8Array, more: MoreFields = {}): void {
    this.open(stream, path, more);
    this.send(FRAME.DATA, FLAG.END_STREAM, stream, framed(request));
  }

  /** Returns the frames received since the last read. */
  async frames(): Promise<readonly Frame[]> {
    await settle();
    const frames: Frame[] = [];
    const bytes = Buffer.concat(this.received);
    let at = 0;
    for (let end = 0; bytes.length - at >= 9; at = end) {
      end = at + 9 + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      frames.push({
        type: TYPES[bytes[at + 3] ?? -1] ?? "unknown",
        flags: bytes[at + 4] ?? 0,
        stream: bytes.readUInt32BE(at + 5),
        payload: bytes.subarray(at + 9, end),
      });
    }
    this.received = [bytes.subarray(at)];
    return frames;
  }

  /** Like `frames`, but summarized as `HEADERS 1`. */
  async frameNames(): Promise<readonly string[]> {
    return (await this.frames()).map(({ type, stream }) => `${type} ${stream}`);
  }

  /** Returns what was received since the last read, by stream. */
  async streams() {
    const streams = new Map<number, { fields: Record<string, string>; body: Buffer[] }>();
    for (const { type, stream, payload } of await this.frames()) {
      const known = streams.get(stream) ?? { fields: {}, body: [] };
      streams.set(stream, known);
      if (type === "DATA") known.body.push(payload);
      if (type !== "HEADERS") continue;
      for (const { name, value } of this.decoder.decode(payload, 65_536) ?? []) {
        known.fields[name] = value;
      }
    }
    return streams;
  }

  /** Returns the headers and messages that one stream received since the last read. */
  async answers<N extends MessageName>(stream: number, name: N) {
    const { fields, body } = (await this.streams()).get(stream) ?? { fields: {}, body: [] };
    let rest = Buffer.concat(body);
    const messages: ReturnType<typeof decode<N>>[] = [];
    while (rest.length > 0) {
      const end = 5 + rest.readUInt32BE(1);
      messages.push(decode(name, rest.subarray(5, end)));
      rest = rest.subarray(end);
    }
    return { fields, status: Number(fields["grpc-status"]), messages };
  }
}

export const put = (valueBytes = 1): Uint8Array =>
  encode("PutRequest", { key: Buffer.from("k"), value: new Uint8Array(valueBytes) });
