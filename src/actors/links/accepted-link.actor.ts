/** A link that a peer has dialled: checks its greeting, then receives its messages. */

import { MalformedError } from "../../codec/byte-reader";
import type { FrameType } from "../../codec/frames";
import { decodeHello, encodeHello, encodeRefusal } from "../../codec/greetings";
import { type AcceptanceEffect, acceptanceMachine } from "../../machines/links/acceptance.machine";
import type { Hello, Refusal } from "../../model/messages";
import type { Address } from "../../model/types";
import { hostMachine, type MachineHost } from "../machine-host";
import { FramedStream, type FrameHandlers } from "./framed-stream";
import type { LinkEnvironment } from "./link-environment";
import type { ByteStream } from "./stream";

export interface AcceptedLinkHandlers {
  /** This node's greeting. */
  hello(): Hello;
  judge(hello: Hello): Refusal | null;
  /** Where the node that greets is known to be. */
  addressOf(hello: Hello): Address;
  /** The greeting was accepted; messages follow. */
  onMet(hello: Hello): void;
  onMessage(from: Hello, message: Uint8Array): void;
  onClosed(reason: string, faulty: boolean): void;
}

export class AcceptedLink implements FrameHandlers {
  readonly remote: string;
  readonly stream: FramedStream;
  private readonly machine: MachineHost<typeof acceptanceMachine>;
  /** null until its greeting is accepted. */
  private peer: Hello | null = null;
  /** The chart waits for any bytes. */
  private listening = false;
  /** When this side last sent its greeting or a pong; null before the greeting. */
  private respondedMs: number | null = null;

  constructor(
    stream: ByteStream,
    private readonly environment: LinkEnvironment,
    private readonly handlers: AcceptedLinkHandlers,
  ) {
    const { limits, clock, scheduleFlush } = environment;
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

  onBytes(): void {
    this.pongIfPingIsLate();
    if (!this.listening) return;
    this.listening = false;
    this.machine.send({ type: "bytes.received" });
  }

  onFrame(type: FrameType, body: Uint8Array): void {
    if (this.peer === null) this.greet(type, body);
    else if (type === "message") this.handlers.onMessage(this.peer, body);
    else if (type === "ping") this.machine.send({ type: "ping.received" });
    else throw new MalformedError("link", `a ${type} frame on an open link`);
  }

  onDrained(): void {
    // Only greetings and pongs are sent here, so nothing waits for room.
  }

  onClosed(reason: string): void {
    this.machine.send({ type: "stream.closed", reason });
  }

  onFault(reason: string): void {
    this.machine.send({ type: "stream.faulted", reason });
  }

  /**
   * On a slow link, a ping can wait behind megabytes in the network's buffers. An unsolicited pong
   * shows the dialler that its bytes arrive, so it does not drop the link and send them again.
   */
  private pongIfPingIsLate(): void {
    if (this.respondedMs === null) return;
    const { clock, limits } = this.environment;
    if (clock.nowMs() - this.respondedMs > 2 * limits.connection.pingIntervalMs) this.sendPong();
  }

  private sendPong(): void {
    this.respondedMs = this.environment.clock.nowMs();
    this.stream.send("pong");
  }

  private greet(type: FrameType, body: Uint8Array): void {
    // A refused peer may send more until the refusal has reached it.
    if (this.machine.snapshot().matches("closing")) return;
    if (type !== "hello") throw new MalformedError("link", `a ${type} frame before any greeting`);
    const hello = decodeHello(body);
    const { handlers, stream } = this;
    const refusal = stream.identify(hello, handlers.addressOf(hello)) ?? handlers.judge(hello);
    if (refusal !== null) {
      this.machine.send({ type: "greeting.refused", refusal });
      return;
    }
    this.peer = hello;
    this.stream.trust(this.environment.limits.frameBytesMax);
    this.machine.send({ type: "greeting.accepted" });
    this.handlers.onMet(hello);
  }

  private perform(effect: AcceptanceEffect): void {
    switch (effect.type) {
      case "sendHelloAccepted":
        this.respondedMs = this.environment.clock.nowMs();
        this.stream.send("helloAccepted", encodeHello(this.handlers.hello()));
        break;
      case "sendRefusal":
        this.stream.send("refused", encodeRefusal(effect.refusal));
        break;
      case "sendPong":
        this.sendPong();
        break;
      case "listen":
        this.listening = true;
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
