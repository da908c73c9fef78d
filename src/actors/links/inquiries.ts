/** Sends inquiries to peer ports, and answers them on the peer port of a node that is no member. */
import { assert } from "../../base/assert";
import { MalformedError } from "../../codec/byte-reader";
import { decodeInquiryReply, encodeInquiry } from "../../codec/inquiries";
import { seconds } from "../../machines/links/connection.machine";
import type { Inquiry, InquiryReply, ListedPeer } from "../../model/enrollment";
import type { Address } from "../../model/types";
import { AcceptedLink, type InquiryHandler } from "./accepted-link.actor";
import { FramedStream } from "./framed-stream";
import type { LinkEnvironment } from "./link-environment";

/** Calls back exactly once: with the reply, or with a failure after at most `timeoutMs`. */
export function inquire(
  { clock, limits, network, scheduleFlush }: LinkEnvironment,
  { inquiry, timeoutMs, to }: { inquiry: Inquiry; timeoutMs: number; to: ListedPeer },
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
      onBytes: () => {},
      onDrained: () => {},
      onClosed: fail,
      onFault: fail,
    },
    limits,
    scheduleFlush,
  );
  stream.attach(network.dial(to.address, stream));
}

/**
 * Answers inquiries at `address` and refuses all links. Returns a function that closes the port.
 * Throws a `StartupError` if it cannot listen.
 */
export function serveInquiries(
  environment: LinkEnvironment,
  address: Address,
  { onFault, onInquiry }: { onInquiry: InquiryHandler; onFault(from: string, why: string): void },
): () => void {
  const links = new Set<AcceptedLink>();
  const listener = environment.network.listen(address, (stream) => {
    const link: AcceptedLink = new AcceptedLink(stream, environment, {
      onInquiry,
      validateHello: () => ({ code: "wrong_target", detail: "that node is not a member yet" }),
      addressOf: ({ apiAddress, configuredAddress, peerAddress }) =>
        peerAddress ?? configuredAddress ?? apiAddress,
      hello: () => assert(false, "a node without a cluster accepts no link") as never,
      onHandshake: () => {},
      onMessage: () => {},
      onClosed: (reason, faulty) => {
        links.delete(link);
        if (faulty && !reason.startsWith("refused")) onFault(link.remote, reason);
      },
    });
    links.add(link);
    if (links.size > environment.limits.acceptedLinksMax) link.stop();
    return link.stream;
  });
  return () => {
    listener.stop();
    for (const link of [...links]) link.stop();
  };
}
