import type {
  ByteStream,
  StreamHandlers,
  StreamListener,
  StreamNetwork,
} from "../../../src/actors/links/stream";
import type { Clock } from "../../../src/actors/runtime/clock";
import { randomFrom, type SeededRandom } from "../../support/seeded-random";

/** Settings for an in-memory connection. */
export interface LineBehaviour {
  /** Buffer size before writes are refused. */
  readonly capacity: number;
  /** Upper bound for the random size of each write and delivered chunk. */
  readonly pieceMax: number;
}

type Accept = (stream: ByteStream) => StreamHandlers;

/** A seeded in-memory TCP model with random chunks, partial writes, refusals, stalls and resets. */
export class MemoryNetwork implements StreamNetwork {
  readonly lines: MemoryLine[] = [];
  readonly dials: string[] = [];
  behaviour: LineBehaviour = { capacity: 64 * 1024, pieceMax: 4 * 1024 };
  /** Connection attempts hang. */
  swallowsDials = false;
  private readonly listeners = new Map<string, Accept>();
  private readonly random: SeededRandom;

  constructor(
    readonly clock: Clock,
    seed: number,
  ) {
    this.random = randomFrom(seed);
  }

  dial(address: string, handlers: StreamHandlers): ByteStream {
    this.dials.push(address);
    const line = new MemoryLine(this.clock, this.random, this.behaviour);
    line.dialler.remote = address;
    line.dialler.handlers = handlers;
    this.clock.defer(() => {
      if (line.dead || this.swallowsDials) return;
      const accept = this.listeners.get(address);
      if (accept === undefined) return line.breakOff("connection refused");
      this.lines.push(line);
      line.acceptor.handlers = accept(line.acceptor);
      if (!line.dead) handlers.onOpen();
    });
    return line.dialler;
  }

  listen(address: string, accept: Accept): StreamListener {
    this.listeners.set(address, accept);
    return { address, stop: () => this.listeners.delete(address) };
  }
}

/** A connection with two ends and data in flight in both directions. */
export class MemoryLine {
  readonly dialler = new MemoryEnd(this, "dialler");
  readonly acceptor = new MemoryEnd(this, "acceptor");
  dead = false;
  /** Nothing is delivered, including the close notification. */
  mute = false;

  constructor(
    readonly clock: Clock,
    readonly random: SeededRandom,
    readonly behaviour: LineBehaviour,
  ) {}

  other(end: MemoryEnd): MemoryEnd {
    return end === this.dialler ? this.acceptor : this.dialler;
  }

  /** Closes both ends and discards data in flight. */
  breakOff(reason: string, except?: MemoryEnd): void {
    if (this.dead) return;
    this.dead = true;
    for (const end of [this.dialler, this.acceptor]) {
      if (end === except || this.mute) continue;
      this.clock.defer(() => end.handlers?.onClose(reason));
    }
  }
}

class MemoryEnd implements ByteStream {
  remote = "memory";
  handlers: StreamHandlers | null = null;
  /** Data in flight to the other end. */
  private inFlight: Uint8Array[] = [];
  private bytesUnderWay = 0;
  private wantsDrain = false;
  private ended = false;
  private carrying = false;

  constructor(
    private readonly line: MemoryLine,
    readonly side: string,
  ) {}

  write(bytes: Uint8Array): number {
    const { line } = this;
    if (line.dead || this.ended) return 0;
    const room = line.behaviour.capacity - this.bytesUnderWay;
    const taken = Math.min(bytes.length, room, 1 + line.random.below(line.behaviour.pieceMax));
    if (taken > 0) this.inFlight.push(bytes.slice(0, taken));
    this.bytesUnderWay += taken;
    if (taken < bytes.length) this.wantsDrain = true;
    this.carry();
    return taken;
  }

  end(): void {
    this.ended = true;
    this.carry();
  }

  terminate(): void {
    this.line.breakOff("connection reset", this);
  }

  private carry(): void {
    if (this.carrying) return;
    this.carrying = true;
    this.line.clock.defer(() => {
      this.carrying = false;
      this.deliver();
    });
  }

  private deliver(): void {
    const { line } = this;
    if (line.dead || line.mute) return;
    const waiting = this.inFlight[0];
    if (waiting === undefined) {
      if (this.ended) line.breakOff("closed by the peer");
      return;
    }
    const chunk = waiting.slice(0, 1 + line.random.below(line.behaviour.pieceMax));
    if (chunk.length === waiting.length) this.inFlight.shift();
    else this.inFlight[0] = waiting.slice(chunk.length);
    this.bytesUnderWay -= chunk.length;
    line.other(this).handlers?.onData(chunk);
    if (this.wantsDrain && !line.dead) {
      this.wantsDrain = false;
      this.handlers?.onDrain();
    }
    this.carry();
  }
}
