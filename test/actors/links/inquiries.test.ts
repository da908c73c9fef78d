/** However an inquiry ends, it has one result and leaves no connection or timer behind. */
import { describe, expect, test } from "bun:test";
import { inquire, serveInquiries } from "../../../src/actors/links/inquiries";
import { defaultLinkLimits } from "../../../src/actors/links/link-environment";
import { FrameWriter } from "../../../src/codec/frames";
import { FakeClock } from "../../support/fake-clock";
import { MemoryNetwork } from "./memory-network";

const SERVER = { name: "b", address: "b:1" };
const STATE = { kind: "state", name: "a", address: "a:1" };
const tokens = { clusterTokenHash: "hash", token: null };
const ENROLL = { ...STATE, kind: "enroll", diskId: "disk", replaces: null, ...tokens };
const EMPTY = { kind: "empty", name: "b", diskId: "disk", plan: "plan", pledge: null };
const IGNORE = { onOpen() {}, onData() {}, onDrain() {}, onClose() {} };
const failed = (reason: unknown) => ({ kind: "failed", reason });

function frame(type: string): Uint8Array {
  const writer = new FrameWriter(defaultLinkLimits);
  let bytes = new Uint8Array();
  writer.append(type);
  writer.flush((chunk) => {
    bytes = chunk.slice();
    return chunk.length;
  });
  return bytes;
}

function world() {
  const clock = new FakeClock();
  const network = new MemoryNetwork(clock, 1);
  network.behaviour = { capacity: 2 ** 20, pieceMax: 2 ** 30 };
  const limits = { ...defaultLinkLimits, acceptedLinksMax: 2 };
  const links = { clock, network, limits, scheduleFlush: (flush) => clock.defer(flush) };
  const seen: string[] = [];
  const serve = (answer: object | null) =>
    serveInquiries(links, SERVER.address, {
      onInquiry: ({ kind }, reply) => seen.push(kind) && answer && reply(answer),
      onFault: () => seen.push("fault"),
    });
  /** Sends an inquiry. The end named by `distrusting` rejects the certificate of the other. */
  const ask = (inquiry: object, { distrusting = "", waitMs = 0 } = {}) => {
    const replies = [];
    const { dial } = MemoryNetwork.prototype;
    network.dial = (...args) => {
      const end = dial.apply(network, args);
      if (distrusting) end.line[distrusting].checkCertificate = () => "wrong certificate";
      return end;
    };
    inquire(links, { to: SERVER, inquiry, timeoutMs: 1000 }, (reply) => replies.push(reply));
    clock.advance(waitMs);
    return replies;
  };
  const open = () => network.lines.map(({ dead }) => !dead);
  const expectIdle = () => expect([clock.pending, open().includes(true)]).toEqual([0, false]);
  return { ask, clock, expectIdle, network, open, seen, serve };
}

describe("an inquiry", () => {
  test.each([
    ["is answered", STATE, EMPTY, {}, EMPTY, ["state"]],
    ["times out", STATE, null, { waitMs: 1000 }, failed("no answer within 1 s"), ["state"]],
    ["is refused by certificate", STATE, EMPTY, { distrusting: "acceptor" }, null, []],
    ["is answered by an impostor", STATE, EMPTY, { distrusting: "dialler" }, null, ["state"]],
    [
      "fails at an impostor",
      STATE,
      failed("no"),
      { distrusting: "dialler" },
      failed("no"),
      ["state"],
    ],
    ["would send a token to an impostor", ENROLL, EMPTY, { distrusting: "dialler" }, null, []],
  ])("that %s has one result", (_, inquiry, answer, options, result, received) => {
    const { ask, expectIdle, seen, serve } = world();
    serve(answer);
    expect(ask(inquiry, options)).toEqual([result ?? failed("wrong certificate")]);
    expect(seen).toEqual(received);
    expectIdle();
  });

  test("fails if the port is closed or replies with another frame", () => {
    const { ask, expectIdle, network, serve } = world();
    serve(EMPTY)();
    expect(ask(STATE)).toEqual([failed("connection refused")]);
    network.listen(SERVER.address, (end) => ({
      ...IGNORE,
      onData: () => end.write(frame("pong")),
    }));
    expect(ask(STATE)).toEqual([failed(expect.stringContaining("a pong frame"))]);
    expectIdle();
  });
});

describe("the port of a node that is no member closes", () => {
  test.each([
    ["a ping", frame("ping"), []],
    ["a malformed inquiry", frame("inquiry"), ["fault"]],
  ])("a connection that sends %s", (_, bytes, reported) => {
    const { clock, expectIdle, network, seen, serve } = world();
    serve(EMPTY);
    const end = network.dial(SERVER.address, { ...IGNORE, onOpen: () => end.write(bytes) });
    clock.settle();
    expect(seen).toEqual(reported);
    expectIdle();
  });

  test("excess connections at once, silent ones later, and all others when it stops", () => {
    const { clock, expectIdle, network, open, serve } = world();
    const stop = serve(EMPTY);
    for (let count = 0; count < 3; count++) network.dial(SERVER.address, IGNORE);
    clock.advance(0);
    expect(open()).toEqual([true, true, false]);
    clock.advance(defaultLinkLimits.acceptance.handshakeTimeoutMs);
    network.dial(SERVER.address, IGNORE);
    clock.advance(1);
    expect(open()).toEqual([false, false, false, true]);
    stop();
    expectIdle();
  });
});
