/** A caller from outside the cluster that sends a message without awaiting the handshake reply. */
import { FramedStream, type FrameHandlers } from "../../actors/links/framed-stream";
import { defaultLinkLimits } from "../../actors/links/link-environment";
import type { ByteStream, StreamHandlers } from "../../actors/links/stream";
import type { FrameType } from "../../codec/frames";
import { decodeRefusal, encodeHello } from "../../codec/hello";
import { encodePeerMessage } from "../../codec/messages";
import type { Hello, Refusal } from "../../model/messages";

/** A message that the node must not process. */
const foreignMessage = encodePeerMessage({
  kind: "request",
  id: 0,
  request: { type: "report" },
  timeoutMs: 1,
});

export class ForeignDialler implements FrameHandlers {
  readonly #stream = new FramedStream(this, defaultLinkLimits, (flush) => flush());

  constructor(
    private readonly hello: Hello,
    private readonly onResponse: (refusal: Refusal | null) => void,
  ) {}

  knock(dial: (handlers: StreamHandlers) => ByteStream): void {
    this.#stream.attach(dial(this.#stream));
  }

  onOpen(): void {
    this.#stream.send("hello", encodeHello(this.hello));
    this.#stream.send("message", foreignMessage);
  }

  onFrame(type: FrameType, body: Uint8Array): void {
    this.#stream.drop();
    this.onResponse(type === "refused" ? decodeRefusal(body) : null);
  }

  onBytes(): void {}
  onDrained(): void {}
  onClosed(): void {}
  onFault(): void {}
}
