/** A raw gRPC client that can open any number of calls and can refuse to read responses. */

import { decode } from "../../../src/api/etcd/protocol/binary";
import type { MessageName } from "../../../src/api/etcd/protocol/messages";
import { DEFAULT_WINDOW, FLAG, FRAME, PREFACE, SETTING } from "../../../src/api/grpc/h2/frames";
import { encodeHeaders } from "../../../src/api/grpc/h2/hpack";
import { framed, setting, uint32 } from "../../api/grpc/frame-client";

const frame = (type: number, flags: number, stream: number, payload: Uint8Array): Buffer =>
  Buffer.concat([
    uint32(payload.length).subarray(1),
    Buffer.from([type, flags]),
    uint32(stream),
    payload,
  ]);

const headers = (path: string) =>
  encodeHeaders(
    Object.entries({
      ":method": "POST",
      ":scheme": "http",
      ":path": `/etcdserverpb.${path}`,
      "content-type": "application/grpc",
    }).map(([name, value]) => ({ name, value })),
  );

/** The unsent part of a request. */
interface Body {
  readonly stream: number;
  readonly ends: boolean;
  rest: Buffer;
}

export class WatchingClient {
  readonly #reads: boolean;
  /** The complete messages received on each stream. */
  readonly #answers = new Map<number, Buffer>();
  readonly #bodies = new Set<Body>();
  /** The server's windows by stream ID, without the initial one. 0 is the connection. */
  readonly #windows = new Map([[0, DEFAULT_WINDOW]]);
  #initialWindow = DEFAULT_WINDOW;
  #socket: Bun.Socket | null = null;
  #unsent = Buffer.alloc(0);
  #received = Buffer.alloc(0);
  #lastStream = -1;
  /** Number of calls that have received a status. */
  ended = 0;

  /** If `reads` is false, the client accepts only 64 KiB. */
  constructor(options: { readonly reads: boolean }) {
    this.#reads = options.reads;
  }

  async connect(port: number): Promise<this> {
    this.#socket = await Bun.connect({
      hostname: "127.0.0.1",
      port,
      socket: {
        data: (_, bytes) => this.#receive(bytes),
        drain: () => this.#write(Buffer.alloc(0)),
      },
    });
    const settings = this.#reads ? setting(SETTING.INITIAL_WINDOW_SIZE, 2 ** 30) : Buffer.alloc(0);
    this.#write(Buffer.concat([PREFACE, frame(FRAME.SETTINGS, 0, 0, settings)]));
    if (this.#reads) this.#write(frame(FRAME.WINDOW_UPDATE, 0, 0, uint32(2 ** 30)));
    return this;
  }

  /**
   * Starts a call with one request and returns its stream ID. The call stays open unless `ends` is
   * set.
   */
  call(path: string, request: Uint8Array, { ends }: { readonly ends: boolean }): number {
    this.#lastStream += 2;
    const stream = this.#lastStream;
    this.#write(frame(FRAME.HEADERS, FLAG.END_HEADERS, stream, headers(path)));
    this.#bodies.add({ stream, ends, rest: framed(request) });
    this.#sendBodies();
    return stream;
  }

  messages<N extends MessageName>(stream: number, name: N): ReturnType<typeof decode<N>>[] {
    const messages: ReturnType<typeof decode<N>>[] = [];
    let rest = this.#answers.get(stream) ?? Buffer.alloc(0);
    while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
      const end = 5 + rest.readUInt32BE(1);
      messages.push(decode(name, rest.subarray(5, end)));
      rest = rest.subarray(end);
    }
    return messages;
  }

  /** Drops the connection without notice. */
  vanish(): void {
    this.#socket?.terminate();
  }

  #sendBodies(): void {
    for (const body of this.#bodies) {
      const windowOf = (id: number) => this.#windows.get(id) ?? 0;
      while (body.rest.length > 0) {
        const window = Math.min(windowOf(0), this.#initialWindow + windowOf(body.stream));
        const size = Math.min(16_384, body.rest.length, window);
        if (size <= 0) break;
        const flags = body.ends && size === body.rest.length ? FLAG.END_STREAM : 0;
        this.#write(frame(FRAME.DATA, flags, body.stream, body.rest.subarray(0, size)));
        for (const id of [0, body.stream]) this.#windows.set(id, windowOf(id) - size);
        body.rest = body.rest.subarray(size);
      }
      if (body.rest.length === 0) this.#bodies.delete(body);
    }
  }

  #receive(bytes: Uint8Array): void {
    this.#received = Buffer.concat([this.#received, bytes]);
    while (this.#received.length >= 9) {
      const end = 9 + this.#received.readUIntBE(0, 3);
      if (this.#received.length < end) return;
      const [type, flags = 0] = this.#received.subarray(3);
      const payload = this.#received.subarray(9, end);
      this.#take(type, flags, this.#received.readUInt32BE(5), payload);
      this.#received = this.#received.subarray(end);
    }
  }

  #take(type: number | undefined, flags: number, stream: number, payload: Buffer): void {
    if (type === FRAME.DATA) {
      const before = this.#answers.get(stream) ?? Buffer.alloc(0);
      this.#answers.set(stream, Buffer.concat([before, payload]));
    } else if (type === FRAME.HEADERS && (flags & FLAG.END_STREAM) !== 0) this.ended++;
    else if (type === FRAME.WINDOW_UPDATE) {
      this.#windows.set(stream, (this.#windows.get(stream) ?? 0) + payload.readUInt32BE(0));
      this.#sendBodies();
    } else if (type === FRAME.SETTINGS) {
      for (let at = 0; at < payload.length; at += 6) {
        const isWindow = payload.readUInt16BE(at) === SETTING.INITIAL_WINDOW_SIZE;
        if (isWindow) this.#initialWindow = payload.readUInt32BE(at + 2);
      }
      this.#sendBodies();
    }
  }

  #write(bytes: Buffer): void {
    this.#unsent = Buffer.concat([this.#unsent, bytes]);
    const written = this.#socket?.write(this.#unsent) ?? 0;
    this.#unsent = this.#unsent.subarray(Math.max(0, written));
  }
}
