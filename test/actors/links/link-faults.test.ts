import { describe, expect, test } from "bun:test";
import { MalformedError } from "../../../src/codec/byte-reader";
import { frameHeaderBytes } from "../../../src/codec/frames";
import { encodeHello } from "../../../src/codec/hello";
import { helloOf } from "../../codec/hello-fixture";
import { addressOf, bytesOf, frame, pair, rawPeer, writeAll } from "./world";

describe("connections before the handshake", () => {
  test("are closed on malformed data, without affecting other links", async () => {
    const { clock, network, one, two } = await pair();
    const { stream, received } = rawPeer(network, 2);
    clock.settle();
    writeAll(clock, stream, bytesOf("GET / HTTP/1.1\r\nHost: example\r\n\r\n"));
    expect(received).toEqual({ bytes: 0, closed: "connection reset" });
    expect(two.eventLog).toEqual(["fault: malformed frame: no magic"]);
    one.send(2, "still here");
    clock.settle();
    expect(two.received).toEqual(["1: still here"]);
  });

  test("are closed if they send nothing", async () => {
    const { clock, network, two } = await pair();
    const { received } = rawPeer(network, 2);
    clock.advance(4_999);
    expect(received.closed).toBe("");
    clock.advance(1);
    expect(received.closed).toBe("connection reset");
    expect(two.eventLog).toEqual(["fault: no handshake within 5 s"]);
  });

  for (const [name, bytes, fault] of [
    ["a message", frame("message", bytesOf("x")), "a message frame before the handshake"],
    ["a ping", frame("ping"), "a ping frame before the handshake"],
    ["a broken hello", frame("hello", bytesOf("x")), "malformed hello: a field is not a list"],
    [
      "a huge hello",
      frame("hello", new Uint8Array(65_537)),
      "65537 bytes exceed the limit of 65536",
    ],
  ] as const) {
    test(`are closed if they start with ${name}`, async () => {
      const { clock, network, two } = await pair();
      const { stream, received } = rawPeer(network, 2);
      clock.settle();
      writeAll(clock, stream, bytes);
      expect(received.closed).toBe("connection reset");
      expect(two.eventLog.join()).toContain(fault);
      expect(two.received).toEqual([]);
    });
  }

  test("are limited in number", async () => {
    const { clock, network, two } = await pair({ acceptedLinksMax: 3 });
    const rawPeers = [1, 2, 3].map(() => rawPeer(network, 2));
    clock.settle();
    expect(rawPeers.map(({ received }) => received.closed)).toEqual(["", "", "connection reset"]);
    expect(two.eventLog).toEqual(["fault: more than 3 connections at a time"]);
    // Closing one connection frees a slot.
    rawPeers[0]?.stream.terminate();
    clock.settle();
    const next = rawPeer(network, 2);
    clock.settle();
    expect(next.received.closed).toBe("");
  });
});

describe("an established inbound link", () => {
  /** A raw stream from node 3 to node 2 that has completed the handshake. */
  async function greeted() {
    const meeting = await pair();
    const raw = rawPeer(meeting.network, 2);
    meeting.clock.settle();
    writeAll(meeting.clock, raw.stream, frame("hello", encodeHello(helloOf(3))));
    expect(raw.received.bytes).toBeGreaterThan(frameHeaderBytes);
    expect(meeting.two.eventLog).toEqual(["met 3.1"]);
    return { ...meeting, ...raw };
  }

  test("is closed on a frame with a flipped bit", async () => {
    const { clock, stream, received, two } = await greeted();
    const damaged = frame("message", bytesOf("hello"));
    damaged.set([0x00], frameHeaderBytes + 1);
    writeAll(clock, stream, damaged);
    expect(received.closed).toBe("connection reset");
    expect(two.received).toEqual([]);
    expect(two.eventLog).toContain("fault: malformed frame: wrong checksum");
  });

  test("is closed on a second hello", async () => {
    const { clock, network, one } = await pair();
    const line = network.lines.find((candidate) => candidate.dialler.remote === addressOf(2));
    writeAll(clock, line?.acceptor, frame("helloAccepted", encodeHello(helloOf(2))));
    const reason = "malformed link: a helloAccepted frame after the handshake";
    expect(one.eventLog).toContain(`lost 2: ${reason}`);
  });

  test("is closed on an unexpected frame type", async () => {
    const { clock, stream, two } = await greeted();
    writeAll(clock, stream, frame("refused", bytesOf("x")));
    expect(two.eventLog).toContain("fault: malformed link: a refused frame on an open link");
  });

  test("is closed when the host rejects a message as malformed", async () => {
    const { clock, stream, received, two } = await greeted();
    two.onMessage = () => {
      throw new MalformedError("peer message", "not an array");
    };
    writeAll(clock, stream, frame("message", bytesOf("x")));
    expect(received.closed).toBe("connection reset");
    expect(two.eventLog).toContain("fault: malformed peer message: not an array");
  });

  test("propagates other exceptions from the host", async () => {
    const { clock, stream, two } = await greeted();
    two.onMessage = () => {
      throw new Error("a broken assumption");
    };
    expect(() => writeAll(clock, stream, frame("message", bytesOf("x")))).toThrow(
      "a broken assumption",
    );
  });
});
