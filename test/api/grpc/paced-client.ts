/** An in-memory gRPC client that obeys flow control and the limit of streams, as real ones do. */
import {
  DEFAULT_WINDOW,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  SETTING,
} from "../../../src/api/grpc/h2/frames";
import { HeaderDecoder } from "../../../src/api/grpc/h2/hpack";
import { type Frame, type FrameClient, framed, setting, uint32 } from "./frame-client";

export interface PacedCall {
  readonly path: string;
  readonly fields: Readonly<Record<string, string>>;
  /** Whether the client closes its side after the request. */
  readonly ends: boolean;
  id: number;
  unsent: Buffer;
  /** The send window, without the initial one. */
  credit: number;
  receivedBytes: number;
  status: number | "reset" | null;
}

export class PacedClient {
  readonly calls: PacedCall[] = [];
  initialWindow = DEFAULT_WINDOW;
  streamsMax = 0;
  sentBytes = 0;
  /** A stalled client sends only the first frame of each request. */
  isStalled = false;
  readonly #open = new Map<number, PacedCall>();
  readonly #decoder = new HeaderDecoder();
  #window = DEFAULT_WINDOW;
  #started = 0;

  /** Unless it `reads`, the client gives responses no window. */
  constructor(
    readonly frames: FrameClient,
    { reads = true } = {},
  ) {
    frames.send(FRAME.SETTINGS, 0, 0, setting(SETTING.INITIAL_WINDOW_SIZE, reads ? 2 ** 24 : 0));
    frames.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(2 ** 30));
  }

  get openStreams(): number {
    return this.#open.size;
  }

  get isDone(): boolean {
    return this.calls.every(({ ends, status }) => !ends || status !== null);
  }

  call(path: string, request: Uint8Array, { ends = true, fields = {} } = {}): PacedCall {
    const unsent = framed(request, "grpc-encoding" in fields);
    const call = { path, fields, ends, id: 0, unsent, credit: 0, receivedBytes: 0, status: null };
    this.calls.push(call);
    return call;
  }

  cancel(call: PacedCall): void {
    if (!this.#open.has(call.id)) return;
    this.frames.send(FRAME.RST_STREAM, 0, call.id, uint32(8));
    this.#end(call, "reset");
  }

  /** Takes a turn of the event loop, reads what has arrived, and sends what is allowed. */
  async exchange(): Promise<void> {
    for (const frame of await this.frames.frames()) this.#onFrame(frame);
    this.send();
  }

  send(): void {
    for (const call of this.calls.slice(this.#started)) {
      if (this.#open.size >= this.streamsMax) break;
      call.id = 2 * this.#started++ + 1;
      this.#open.set(call.id, call);
      this.frames.open(call.id, call.path, call.fields);
    }
    // One frame of each stream in turn leaves as many requests incomplete as possible.
    while ([...this.#open.values()].filter((call) => this.#sendFrame(call)).length > 0);
  }

  #sendFrame(call: PacedCall): boolean {
    const window = Math.min(this.#window, this.initialWindow + call.credit, FRAME_BYTES_MAX);
    const part = call.unsent.subarray(0, Math.max(0, window));
    if (part.length === 0 || (this.isStalled && call.credit !== 0)) return false;
    call.unsent = call.unsent.subarray(part.length);
    call.credit -= part.length;
    this.#window -= part.length;
    this.sentBytes += part.length;
    const isLast = call.ends && call.unsent.length === 0;
    this.frames.send(FRAME.DATA, isLast ? FLAG.END_STREAM : 0, call.id, part);
    return true;
  }

  #onFrame({ payload, stream, type }: Frame): void {
    const call = this.#open.get(stream);
    if (type === "GOAWAY") throw new Error(`GOAWAY: ${payload.subarray(8)}`);
    if (type === "SETTINGS") this.#onSettings(payload);
    if (type === "WINDOW_UPDATE" && stream === 0) this.#window += payload.readUInt32BE();
    const fields = type === "HEADERS" ? this.#decoder.decode(payload, 65_536) : [];
    if (call === undefined) return;
    if (type === "WINDOW_UPDATE") call.credit += payload.readUInt32BE();
    if (type === "DATA") call.receivedBytes += payload.length;
    if (type === "RST_STREAM") this.#end(call, "reset");
    const status = fields?.find(({ name }) => name === "grpc-status");
    if (status !== undefined) this.#end(call, Number(status.value));
  }

  #onSettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += 6) {
      const [id, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)];
      if (id === SETTING.INITIAL_WINDOW_SIZE) this.initialWindow = value;
      if (id === SETTING.MAX_CONCURRENT_STREAMS) this.streamsMax = value;
    }
  }

  #end(call: PacedCall, status: number | "reset"): void {
    call.status = status;
    this.#open.delete(call.id);
  }
}
