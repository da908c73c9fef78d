/** A simulated TCP connection: two ends and, once connected, a pipe in each direction. */

import type { ByteStream, StreamHandlers } from "../../actors/links/stream";
import type { NodeId } from "../../model/types";
import type { Seeded } from "../runtime/seeded";
import type { ScheduledEvent, SimulatedProcess } from "../runtime/simulated-process";
import type { VirtualClock } from "../runtime/virtual-clock";
import type { LinkSpeed, NetworkFaults } from "./network";

/** The process that owns one end of a connection. */
export interface StreamOwner {
  readonly id: NodeId;
  readonly process: SimulatedProcess;
  /** The connection that it read most recently. */
  reading: StreamConnection | null;
}

/** How a process closes its end: with a reset, after flushing its writes, or silently. */
export type CloseMode = "reset" | "flushed" | "silent";

export class StreamConnection {
  readonly dialler: StreamEnd;
  /** Null until the dial arrives. */
  acceptor: StreamEnd | null = null;

  constructor(
    /** Sequence number of the dial. */
    readonly number: number,
    dialler: StreamOwner,
    readonly address: string,
    readonly random: Seeded,
  ) {
    this.dialler = new StreamEnd(this, dialler, address);
  }

  get isOver(): boolean {
    return this.dialler.isClosed && (this.acceptor?.isClosed ?? true);
  }

  /** Whether both ends are open. */
  get isWhole(): boolean {
    return !this.dialler.isClosed && this.acceptor?.isClosed === false;
  }

  /** Creates the accepting end when the dial arrives. */
  reach(holder: StreamOwner, wire: Wire): StreamEnd {
    const { dialler, number, random } = this;
    const acceptor = new StreamEnd(this, holder, `node ${dialler.id}, dial ${number}`);
    this.acceptor = acceptor;
    dialler.out = new StreamPipe(dialler, acceptor, wire, random);
    acceptor.out = new StreamPipe(acceptor, dialler, wire, random);
    return acceptor;
  }

  endsOf(process: SimulatedProcess): readonly StreamEnd[] {
    const { acceptor, dialler } = this;
    return [dialler, acceptor]
      .filter((end) => end !== null)
      .filter((end) => end.process === process);
  }
}

export class StreamEnd implements ByteStream {
  readonly id: NodeId;
  readonly process: SimulatedProcess;
  handlers: StreamHandlers | null = null;
  /** The outgoing pipe, or null until the connection is established. */
  out: StreamPipe | null = null;
  /** Whether the process has been notified of the connection. */
  isAccepted = false;
  /** A closed end neither reads nor writes. */
  isClosed = false;
  #isEnded = false;

  constructor(
    readonly connection: StreamConnection,
    readonly holder: StreamOwner,
    readonly remote: string,
  ) {
    this.id = holder.id;
    this.process = holder.process;
  }

  write(bytes: Uint8Array): number {
    return this.isClosed || this.#isEnded ? 0 : (this.out?.write(bytes) ?? 0);
  }

  end(): void {
    if (this.isClosed) return;
    this.#isEnded = true;
    this.out?.end();
  }

  terminate(): void {
    this.leave("reset");
  }

  /** Closes this end because its process terminated it or exited. */
  leave(how: CloseMode): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.out?.onWriterGone(how);
  }

  /** Notifies the dialling process that the connection is established. */
  open(): void {
    if (this.isClosed) return;
    this.isAccepted = true;
    this.handlers?.onOpen();
  }

  receive(chunk: Uint8Array): void {
    this.holder.reading = this.connection;
    this.handlers?.onData(chunk);
  }

  drained(): void {
    if (!this.isClosed) this.handlers?.onDrain();
  }

  /** Handles a graceful close by the peer, after all its data has arrived. */
  onPeerClosed(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.out?.end();
    this.handlers?.onClose("closed by the peer");
  }

  /** Breaks the connection at this end only. */
  fail(reason: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.out?.discard();
    this.handlers?.onClose(reason);
  }
}

/** The network operations that a connection needs. */
export interface Wire {
  readonly clock: VirtualClock;
  readonly faults: NetworkFaults;
  isCut(from: NodeId, to: NodeId): boolean;
  clogMs(from: NodeId, to: NodeId): number;
  speedOf(from: NodeId, to: NodeId): LinkSpeed | null;
  /** Whether the machine is powered off, so that it does not even send resets. */
  isPoweredOff(id: NodeId): boolean;
  /** Runs `work` in a process now, or when it resumes if it is paused. */
  happenTo(process: SimulatedProcess, work: () => void): void;
}

/** Retransmission interval, equal to Linux's TCP_RTO_MIN. */
export const RETRANSMIT_MS = 200;
/** Probability of splitting a chunk that could be delivered whole. */
const SPLIT_PROBABILITY = 0.3;
/** Later chunks of one write arrive this many times faster than the first. */
const CHUNK_SPEEDUP = 10;
/** A slow link carries data in packets of this size by default. */
const PACKET_BYTES = 4096;
const FULL_SPEED: LinkSpeed = { latencyMs: 0, bytesPerMs: Number.POSITIVE_INFINITY };

/**
 * One direction of a connection. Bytes arrive in order, in randomly sized chunks, after the network
 * delay. Undeliverable bytes are retransmitted until they arrive or an end closes.
 */
export class StreamPipe {
  #buffers: Uint8Array[] = [];
  /** Packets that are crossing a slow link, oldest first. They occupy the send buffer. */
  #packets: Uint8Array[] = [];
  #packetBytes = 0;
  /** When a slow link can start to send the next packet. */
  #busyUntilMs = 0;
  /** Bytes that have crossed the link but are not yet read. */
  #waitingBytes = 0;
  /** Bytes read whose acknowledgment is blocked. They still occupy the send buffer. */
  #unacknowledgedBytes = 0;
  /** Whether the writer has closed after the buffered bytes. */
  #isEnding = false;
  /** Whether the writer is waiting for a drain event. */
  #needsDrain = false;
  /** The next delivery attempt, or null if idle. */
  #attempt: ScheduledEvent | null = null;

  constructor(
    readonly from: StreamEnd,
    readonly to: StreamEnd,
    private readonly wire: Wire,
    private readonly random: Seeded,
  ) {}

  /** Buffers as many bytes as fit and returns their count. */
  write(bytes: Uint8Array): number {
    const taken = Math.max(0, Math.min(bytes.length, this.#freeBytes));
    const speed = this.wire.speedOf(this.from.id, this.to.id);
    this.#needsDrain = taken < bytes.length;
    if (speed === null && this.#packetBytes === 0) this.#enqueue(bytes.slice(0, taken));
    else this.#transmit(bytes.slice(0, taken), speed ?? FULL_SPEED);
    return taken;
  }

  #transmit(bytes: Uint8Array, speed: LinkSpeed): void {
    const { bytesPerMs, latencyMs, packetBytes = PACKET_BYTES } = speed;
    const { clock } = this.wire;
    for (let offset = 0; offset < bytes.length; offset += packetBytes) {
      const packet = bytes.subarray(offset, offset + packetBytes);
      this.#packets.push(packet);
      this.#packetBytes += packet.length;
      this.#busyUntilMs = Math.max(this.#busyUntilMs, clock.nowMs) + packet.length / bytesPerMs;
      clock.schedule(this.#busyUntilMs - clock.nowMs + latencyMs, () => this.#onPacketCrossed());
    }
  }

  #onPacketCrossed(): void {
    const packet = this.#packets.shift();
    if (packet === undefined) return;
    this.#packetBytes -= packet.length;
    this.#enqueue(packet);
  }

  #enqueue(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#buffers.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#tryIn(this.delayMs());
  }

  /** Closes the pipe after the buffered bytes are delivered. */
  end(): void {
    this.#isEnding = true;
    this.#tryIn(this.delayMs());
  }

  /** Drops all undelivered bytes. */
  discard(): void {
    this.#buffers = [];
    this.#packets = [];
    this.#packetBytes = 0;
    this.#waitingBytes = 0;
    this.#unacknowledgedBytes = 0;
    this.#isEnding = false;
    this.#needsDrain = false;
  }

  /**
   * Handles the writer's close or exit. Unless it flushed, bytes in flight may still arrive, but
   * neither they nor the reset are retransmitted.
   */
  onWriterGone(how: CloseMode): void {
    const { from, to, wire } = this;
    to.out?.onReaderGone();
    if (how === "flushed") {
      this.end();
      return;
    }
    const latencyMs = wire.speedOf(from.id, to.id)?.latencyMs ?? 0;
    wire.clock.schedule(latencyMs + this.delayMs(), () => {
      this.discard();
      if (how === "reset" && !wire.isCut(from.id, to.id)) this.#reset(to);
    });
  }

  /** Reschedules delivery, so that buffered bytes eventually trigger a reset. */
  onReaderGone(): void {
    if (this.#attempt) this.#attempt.isCancelled = true;
    this.#attempt = null;
    this.#tryIn(RETRANSMIT_MS);
  }

  /** Draws the delay for data sent now. */
  delayMs(): number {
    const { faults } = this.wire;
    const delayMs = this.random.exponential(faults.delayMsMean);
    return Math.max(delayMs, this.wire.clogMs(this.from.id, this.to.id));
  }

  get #freeBytes(): number {
    const usedBytes = this.#packetBytes + this.#waitingBytes + this.#unacknowledgedBytes;
    return this.wire.faults.sendBufferBytesMax - usedBytes;
  }

  get #isEndDue(): boolean {
    return this.#isEnding && this.#packetBytes === 0;
  }

  get #isIdle(): boolean {
    return this.#waitingBytes === 0 && this.#unacknowledgedBytes === 0 && !this.#isEndDue;
  }

  #tryIn(ms: number): void {
    if (this.#attempt !== null || this.#isIdle) return;
    this.#attempt = this.wire.clock.schedule(ms, () => this.#try());
  }

  #try(): void {
    this.#attempt = null;
    if (this.#isIdle) return;
    const { clock } = this.wire;
    const { to } = this;
    const heldMs = this.#heldMs();
    if (heldMs > 0) this.#tryIn(heldMs);
    else if (to.isClosed) this.#bounce();
    // Bytes wait in the socket of a paused process, and of one that has not accepted yet.
    else if (to.process.isPaused) this.#attempt = clock.schedule(0, () => this.#try(), to.process);
    else if (!to.isAccepted) this.#tryIn(this.delayMs());
    else to.process.run(() => this.#arrive());
  }

  /** Returns the time until the next attempt if delivery is blocked, otherwise 0. */
  #heldMs(): number {
    const { from, to, wire } = this;
    if (wire.isCut(from.id, to.id) || wire.isPoweredOff(to.id)) return RETRANSMIT_MS;
    if (this.random.chance(wire.faults.dropProbability)) return RETRANSMIT_MS;
    return wire.clogMs(from.id, to.id);
  }

  /** Resets the writer because the reader has closed, once the reverse path is open. */
  #bounce(): void {
    const { from, to, wire } = this;
    if (from.isClosed) this.discard();
    else if (wire.isCut(to.id, from.id)) this.#tryIn(RETRANSMIT_MS);
    else this.#reset(from);
  }

  #reset(end: StreamEnd): void {
    this.wire.happenTo(end.process, () => end.fail("connection reset"));
  }

  #arrive(): void {
    const { from, to, wire } = this;
    if (!wire.isCut(to.id, from.id)) this.#unacknowledgedBytes = 0;
    if (this.#waitingBytes > 0) to.receive(this.#nextChunk());
    else if (this.#isEndDue) {
      this.discard();
      to.onPeerClosed();
    }
    this.#notifyDrain();
    const isStuck = this.#waitingBytes === 0 && this.#unacknowledgedBytes > 0;
    this.#tryIn(isStuck ? RETRANSMIT_MS : this.delayMs() / CHUNK_SPEEDUP);
  }

  #nextChunk(): Uint8Array {
    const { from, random, to, wire } = this;
    const most = Math.min(this.#waitingBytes, wire.faults.chunkBytesMax);
    const bytes = random.chance(SPLIT_PROBABILITY) ? random.whole(1, most) : most;
    const chunk = new Uint8Array(bytes);
    for (let filled = 0; filled < bytes;) {
      const buffer = this.#buffers[0];
      if (buffer === undefined) break;
      const part = buffer.subarray(0, bytes - filled);
      chunk.set(part, filled);
      filled += part.length;
      if (part.length === buffer.length) this.#buffers.shift();
      else this.#buffers[0] = buffer.subarray(part.length);
    }
    this.#waitingBytes -= bytes;
    if (wire.isCut(to.id, from.id)) this.#unacknowledgedBytes += bytes;
    return chunk;
  }

  #notifyDrain(): void {
    if (!this.#needsDrain || this.#freeBytes <= 0) return;
    this.#needsDrain = false;
    const { clock } = this.wire;
    clock.schedule(this.delayMs(), () => this.from.drained(), this.from.process);
  }
}
