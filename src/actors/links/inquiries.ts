/**
 * Sends and serves *inquiries*. An inquiry is one request and one reply on a connection of its own
 * to a peer port. It needs no handshake, so a node that is not a member yet can use it to query
 * another node's state, or to enroll in its cluster.
 */
import { MalformedError } from "../../codec/byte-reader";
import {
  decodeInquiry,
  decodeInquiryReply,
  encodeInquiry,
  encodeInquiryReply,
} from "../../codec/inquiries";
import { seconds } from "../../machines/links/connection.machine";
import type { Inquiry, InquiryReply } from "../../model/enrollment";
import type { Address } from "../../model/types";
import { FramedStream, type FrameHandlers } from "./framed-stream";
import type { LinkEnvironment } from "./link-environment";
import type { NodeClaim } from "./stream";

/** `isCertified` is true if the sender's certificate was issued for the name that it claims. */
export type ReceivedInquiry = Inquiry & { readonly isCertified: boolean };
export type InquiryHandler = (
  inquiry: ReceivedInquiry,
  reply: (reply: InquiryReply) => void,
) => void;

const IDLE_HANDLERS = { onOpen() {}, onBytes() {}, onDrained() {} };

/** Calls back exactly once: with the reply, or with a failure after at most `timeoutMs`. */
export function inquire(
  { clock, limits, network, scheduleFlush }: LinkEnvironment,
  { inquiry, timeoutMs, to }: { inquiry: Inquiry; timeoutMs: number; to: NodeClaim },
  done: (reply: InquiryReply) => void,
): void {
  const finish = (reply: InquiryReply) => {
    clock.clearTimeout(timer);
    stream.drop();
    done(reply);
  };
  const fail = (reason: string) => finish({ kind: "failed", reason });
  const timer = clock.setTimeout(() => fail(`no answer within ${seconds(timeoutMs)}`), timeoutMs);
  const stream: FramedStream = new FramedStream(
    {
      ...IDLE_HANDLERS,
      onOpen: () => {
        // An enrollment carries a token, so the receiver must prove its name first.
        const mismatch = inquiry.kind === "enroll" && stream.checkCertificate(to);
        if (mismatch) fail(mismatch);
        else stream.send("inquiry", encodeInquiry(inquiry));
      },
      onFrame: (type, body) => {
        if (type !== "inquiryReply") throw new MalformedError("inquiry", `a ${type} frame`);
        const reply = decodeInquiryReply(body);
        const nodeId = reply.kind === "member" ? reply.nodeId : undefined;
        const mismatch = reply.kind !== "failed" && stream.checkCertificate({ ...to, nodeId });
        if (mismatch) fail(mismatch);
        else finish(reply);
      },
      onClosed: fail,
      onFault: fail,
    },
    limits,
    scheduleFlush,
  );
  stream.attach(network.dial(to.address, stream));
}

/** Replies to an inquiry frame and closes the stream. Throws `MalformedError`. */
export function answerInquiry(
  stream: FramedStream,
  body: Uint8Array,
  handle: InquiryHandler,
): void {
  const inquiry = decodeInquiry(body);
  const reply = (answer: InquiryReply) => {
    stream.send("inquiryReply", encodeInquiryReply(answer));
    stream.finish();
  };
  const mismatch = stream.checkCertificate(inquiry);
  const isCertified = inquiry.name !== undefined && stream.isCertifiedAs(inquiry.name);
  if (mismatch === null) handle({ ...inquiry, isCertified }, reply);
  else reply({ kind: "failed", reason: mismatch });
}

/**
 * Answers inquiries at `address` and closes all other connections. Returns a function that closes
 * the port. Throws a `StartupError` if it cannot listen.
 */
export function serveInquiries(
  { clock, limits, network, scheduleFlush }: LinkEnvironment,
  address: Address,
  { onFault, onInquiry }: { onInquiry: InquiryHandler; onFault(from: string, why: string): void },
): () => void {
  const closers = new Set<() => void>();
  const listener = network.listen(address, (accepted) => {
    const close = () => {
      closers.delete(close);
      clock.clearTimeout(timer);
      stream.drop();
    };
    const isExcess = closers.size >= limits.acceptedLinksMax;
    const timer = clock.setTimeout(close, isExcess ? 0 : limits.acceptance.handshakeTimeoutMs);
    const handlers: FrameHandlers = {
      ...IDLE_HANDLERS,
      onFrame: (type, body) =>
        type === "inquiry" ? answerInquiry(stream, body, onInquiry) : close(),
      onClosed: close,
      onFault: (reason) => {
        close();
        onFault(accepted.remote, reason);
      },
    };
    const stream: FramedStream = new FramedStream(handlers, limits, scheduleFlush);
    closers.add(close);
    return stream.attach(accepted);
  });
  return () => {
    listener.stop();
    for (const close of closers) close();
  };
}
