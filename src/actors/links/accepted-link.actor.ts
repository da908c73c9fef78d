/** An inbound peer connection. It validates the handshake and then receives messages. */

import { MalformedError } from "../../codec/byte-reader";
import type { FrameType } from "../../codec/frames";
import { decodeHello, encodeHello, encodeRefusal } from "../../codec/hello";
import { encodePong } from "../../codec/pong";
import { type AcceptanceEffect, acceptanceMachine } from "../../machines/links/acceptance.machine";
import type { Hello, Refusal } from "../../model/messages";
import type { Address } from "../../model/types";
import { hostMachine, type MachineHost } from "../runtime/machine-host";
import { Backlog } from "./backlog";
import { FramedStream, type FrameHandlers } from "./framed-stream";
import { answerInquiry, type InquiryHandler } from "./inquiries";
import type { LinkEnvironment } from "./link-environment";
import { BandwidthMeter } from "./link-speed";
import type { ByteStream } from "./stream";

export interface AcceptedLinkHandlers {
  /** Returns this node's hello message. */
  hello(): Hello;
  validateHello(hello: Hello): Refusal | null;
  /** See `TransportHandlers`. */
  trustsName(hello: Hello): boolean;
  /** Returns the expected address of the peer, for checking its certificate. */
  addressOf(hello: Hello): Address;
  /** Called when the handshake succeeds, before any message. */
  onHandshake(hello: Hello): void;
  onMessage(from: Hello, message: Uint8Array): void;
  /** See `TransportHandlers`. */
  onBytesArrived(from: Hello): void;
  readonly onInquiry: InquiryHandler | undefined;
  onClosed(reason: string, faulty: boolean): void;
}

export class AcceptedLink implements FrameHandlers {
  readonly remote: string;
  readonly stream: FramedStream;
  readonly bandwidth: BandwidthMeter;
  private readonly machine: MachineHost<typeof acceptanceMachine>;
  /** The peer's hello, or null until the handshake succeeds. */
  private peer: Hello | null = null;
  /** Whether the machine has requested a `bytes.received` event. */
  private reportsNextBytes = false;
  /** Null until this side has accepted the handshake. */
  private backlog: Backlog | null = null;
  /** A connection that begins with an inquiry never becomes a link. */
  private isInquiry = false;

  constructor(
    stream: ByteStream,
    private readonly environment: LinkEnvironment,
    private readonly handlers: AcceptedLinkHandlers,
  ) {
    const { limits, clock, scheduleFlush } = environment;
    this.bandwidth = new BandwidthMeter(clock);
    this.remote = stream.remote;
    this.stream = new FramedStream(this, limits, scheduleFlush).attach(stream);
    this.machine = hostMachine(acceptanceMachine, {
      id: `acceptance of ${stream.remote}`,
      input: limits.acceptance,
      clock,
      perform: (effect) => this.perform(effect),
      watch: (snapshot, cause) => {
        if (this.peer !== null) environment.watch?.acceptance(this.peer.nodeId, snapshot, cause);
      },
    });
  }

  /** The same peer has opened a newer link. */
  replace(): void {
    this.machine.send({ type: "link.replaced" });
  }

  stop(): void {
    this.machine.send({ type: "stop.requested" });
  }

  onOpen(): void {
    // An accepted stream is open from the start.
  }

  onBytes(count: number): void {
    this.bandwidth.onChunk(count, this.stream.isWithinFrame);
    if (this.reportsNextBytes) {
      this.reportsNextBytes = false;
      this.machine.send({ type: "bytes.received" });
    }
    this.checkBacklog(count);
  }

  onFrame(type: FrameType, body: Uint8Array): void {
    this.backlog?.onFrameCompleted();
    if (this.peer === null) this.onHandshakeFrame(type, body);
    else if (type === "message") this.handlers.onMessage(this.peer, body);
    else if (type === "ping") this.onPing();
    else throw new MalformedError("link", `a ${type} frame on an open link`);
  }

  onDrained(): void {
    // This side sends only handshake replies and pongs, so there is nothing to resume.
  }

  onClosed(reason: string): void {
    this.machine.send({ type: "stream.closed", reason });
  }

  onFault(reason: string): void {
    this.machine.send({ type: "stream.faulted", reason });
  }

  private onPing(): void {
    this.backlog?.onPing();
    this.machine.send({ type: "ping.received" });
  }

  private checkBacklog(count: number): void {
    if (this.peer === null || this.backlog === null) return;
    const nowMs = this.environment.clock.nowMs();
    const signal = this.backlog.onChunk(count, this.stream.isWithinFrame, nowMs);
    if (signal === "contact") {
      this.sendPong({ reportsBacklog: true });
      this.handlers.onBytesArrived(this.peer);
    } else if (signal === "keepAlive") {
      this.sendPong();
    } else if (signal === "tooSlow") {
      const speed = `${8 * this.environment.limits.linkBytesPerMsMin} kbit/s`;
      this.onFault(`its ping is overdue, and its data arrives at less than ${speed}`);
    }
  }

  private sendPong({ reportsBacklog = false } = {}): void {
    this.backlog?.onPongSent(this.environment.clock.nowMs());
    const bytesPerSecond = this.bandwidth.narrowBytesPerSecond;
    this.stream.send("pong", encodePong({ bytesPerSecond, reportsBacklog }));
  }

  private onHandshakeFrame(type: FrameType, body: Uint8Array): void {
    // A refused peer may send more until the refusal has reached it.
    if (this.machine.snapshot().matches("closing") || this.isInquiry) return;
    if (type === "inquiry" && this.handlers.onInquiry !== undefined) {
      this.isInquiry = true;
      answerInquiry(this.stream, body, this.handlers.onInquiry);
      return;
    }
    if (type !== "hello") throw new MalformedError("link", `a ${type} frame before the handshake`);
    const hello = decodeHello(body);
    const { handlers, stream } = this;
    const refusal =
      stream.identify(hello, handlers.addressOf(hello), handlers.trustsName(hello)) ??
      handlers.validateHello(hello);
    if (refusal !== null) {
      this.machine.send({ type: "greeting.refused", refusal });
      return;
    }
    this.peer = hello;
    this.stream.raiseFrameLimit(this.environment.limits.frameBytesMax);
    this.machine.send({ type: "greeting.accepted" });
    this.handlers.onHandshake(hello);
  }

  private perform(effect: AcceptanceEffect): void {
    switch (effect.type) {
      case "sendHelloAccepted":
        this.backlog = new Backlog(this.environment.limits, this.environment.clock.nowMs());
        this.stream.send("helloAccepted", encodeHello(this.handlers.hello()));
        break;
      case "sendRefusal":
        this.stream.send("refused", encodeRefusal(effect.refusal));
        break;
      case "sendPong":
        this.sendPong();
        break;
      case "listen":
        this.reportsNextBytes = true;
        break;
      case "dropStream":
        this.stream.drop();
        break;
      case "finishStream":
        this.stream.finish();
        break;
      case "reportClosed":
        this.handlers.onClosed(effect.reason, effect.faulty);
        break;
    }
  }
}
