/**
 * Sends and receives frames on a byte stream. Frames queued in one event loop turn are written
 * together, and writing pauses under backpressure. A malformed frame closes only this stream.
 */

import { MalformedError } from "../../codec/byte-reader";
import { type FrameLimits, FrameReader, type FrameType, FrameWriter } from "../../codec/frames";
import type { Hello, Refusal } from "../../model/messages";
import type { Address } from "../../model/types";
import type { ByteStream, NodeClaim, StreamHandlers } from "./stream";

export interface FrameHandlers {
  onOpen(): void;
  /** Called for each received chunk, before its frames are parsed. */
  onBytes(count: number): void;
  /** Throwing `MalformedError` here closes the stream, like a malformed frame. */
  onFrame(type: FrameType, body: Uint8Array): void;
  /** The peer resumed reading after backpressure. */
  onDrained(): void;
  onClosed(reason: string): void;
  /** The stream was closed because of malformed data or an unauthorized peer. */
  onFault(reason: string): void;
}

/** Schedules one call of `flush`. */
export type ScheduleFlush = (flush: () => void) => void;

export class FramedStream implements StreamHandlers {
  private readonly writer: FrameWriter;
  private readonly reader: FrameReader;
  private stream: ByteStream | null = null;
  private flushScheduled = false;
  /** Whether writing is paused until the stream drains. */
  private blocked = false;
  private finishing = false;
  private closed = false;

  constructor(
    private readonly owner: FrameHandlers,
    limits: FrameLimits & { readonly handshakeBytesMax: number },
    private readonly scheduleFlush: ScheduleFlush,
  ) {
    this.writer = new FrameWriter(limits);
    this.reader = new FrameReader(limits.handshakeBytesMax);
  }

  attach(stream: ByteStream): this {
    this.stream = stream;
    return this;
  }

  /** Returns why the TLS certificate does not match the claim, or null. */
  checkCertificate(claim: NodeClaim): string | null {
    return this.stream?.checkCertificate?.(claim) ?? null;
  }

  isCertifiedAs(name: string): boolean {
    return this.stream?.isCertifiedAs?.(name) ?? false;
  }

  /** Returns a refusal if the TLS certificate does not match the node at `address`. */
  identify({ naming, nodeId }: Hello, address: Address, trustsName: boolean): Refusal | null {
    const detail =
      this.checkCertificate({ nodeId, name: naming?.name, address }) ??
      (trustsName ? null : this.checkCertificate({ nodeId, address }));
    return detail === null ? null : { code: "impostor", detail };
  }

  /** Whether only a part of the latest frame has arrived. */
  get isWithinFrame(): boolean {
    return this.reader.isWithinFrame;
  }

  /** Raises the frame size limit after a successful handshake. */
  raiseFrameLimit(frameBytesMax: number): void {
    this.reader.bodyBytesMax = frameBytesMax;
  }

  /**
   * Queues a frame. Returns false if the stream is closed, the frame too large or the queue full.
   */
  send(type: FrameType, body?: Uint8Array): boolean {
    if (this.closed || this.finishing) return false;
    if (!this.writer.append(type, body)) return false;
    if (!this.flushScheduled && !this.blocked) {
      this.flushScheduled = true;
      this.scheduleFlush(() => this.flush());
    }
    return true;
  }

  /** Closes the stream after flushing all queued frames. */
  finish(): void {
    this.finishing = true;
    if (!this.blocked) this.flush();
  }

  /** Closes the stream immediately. No handler is called afterwards. */
  drop(): void {
    if (this.closed) return;
    this.closed = true;
    this.stream?.terminate();
  }

  onOpen(): void {
    if (!this.closed) this.owner.onOpen();
  }

  onData(bytes: Uint8Array): void {
    if (this.closed) return;
    this.owner.onBytes(bytes.length);
    if (this.closed) return;
    try {
      this.reader.read(bytes, (type, body) => {
        this.owner.onFrame(type, body);
        return !this.closed;
      });
    } catch (error) {
      // Malformed data is the peer's fault. Any other error is a local bug.
      if (!(error instanceof MalformedError)) throw error;
      this.drop();
      this.owner.onFault(error.message);
    }
  }

  onDrain(): void {
    if (this.closed || !this.blocked) return;
    this.blocked = false;
    this.flush();
    this.owner.onDrained();
  }

  onClose(reason: string): void {
    if (this.closed) return;
    this.closed = true;
    this.owner.onClosed(reason);
  }

  onRejected(reason: string): void {
    if (this.closed) return;
    this.closed = true;
    this.owner.onFault(reason);
  }

  private flush(): void {
    this.flushScheduled = false;
    const { stream } = this;
    if (this.closed || this.blocked || stream === null) return;
    this.blocked = !this.writer.flush((bytes) => stream.write(bytes));
    if (this.finishing && !this.blocked) stream.end();
  }
}
