/** Backpressure on a framed stream, and its silence after each way of closing. */
import { expect, test } from "bun:test";
import { FramedStream } from "../../../src/actors/links/framed-stream";
import { defaultLinkLimits } from "../../../src/actors/links/link-environment";
import { MalformedError } from "../../../src/codec/byte-reader";

/** A stream whose socket accepts `socket.roomBytes` more. `take` returns the calls so far. */
function connected(onFrame = (_: FramedStream) => {}) {
  const calls: string[] = [];
  const flushes = [];
  const written: number[] = [];
  const names = ["onOpen", "onBytes", "onDrained", "onClosed", "onFault", "end", "terminate"];
  const recorders = Object.fromEntries(names.map((name) => [name, () => calls.push(name)]));
  const socket = {
    ...recorders,
    roomBytes: Infinity,
    write(bytes: Uint8Array) {
      const taken = bytes.subarray(0, socket.roomBytes);
      socket.roomBytes -= taken.length;
      written.push(...taken);
      calls.push("write");
      return taken.length;
    },
  };
  const owner = { ...recorders, onFrame: (type: string) => calls.push(type) && onFrame(stream) };
  const schedule = (flush: () => void) => calls.push("schedule") && flushes.push(flush);
  const stream: FramedStream = new FramedStream(owner, defaultLinkLimits, schedule).attach(socket);
  const take = () => {
    for (const flush of flushes.splice(0)) flush();
    return calls.splice(0).join(" ");
  };
  return { socket, stream, take, written };
}

const TWO_FRAMES = (() => {
  const { stream, take, written } = connected();
  stream.send("ping");
  stream.send("pong");
  take();
  return Uint8Array.from(written);
})();

test("frames of one turn share a write, and a blocked stream waits until it has drained", () => {
  const { socket, stream, take, written } = connected();
  socket.roomBytes = 1;
  stream.onDrain();
  expect([stream.send("ping"), take()]).toEqual([true, "schedule write"]);
  stream.send("pong");
  stream.finish();
  expect([stream.send("ping"), take()]).toEqual([false, ""]);
  stream.onDrain();
  expect(take()).toBe("write onDrained");
  socket.roomBytes = Infinity;
  stream.onDrain();
  expect(take()).toMatch(/^(write )+end onDrained$/);
  expect(Uint8Array.from(written)).toEqual(TWO_FRAMES);
});

test("a frame above the size limit is refused", () => {
  const { stream, take } = connected();
  const body = new Uint8Array(defaultLinkLimits.frameBytesMax + 1);
  expect([stream.send("message", body), take()]).toEqual([false, ""]);
});

test.each([
  ["terminate", (stream) => stream.drop()],
  ["onClosed", (stream) => stream.onClose("reset")],
  ["onFault", (stream) => stream.onRejected("certificate")],
  [
    "terminate onFault",
    () => {
      throw new MalformedError("link", "a bad frame");
    },
  ],
])("after %s, a stream reads, writes and reports nothing more", (calls, close) => {
  const { stream, take } = connected(close);
  stream.send("ping");
  stream.send("ping");
  stream.onData(TWO_FRAMES);
  expect(take()).toBe(`schedule onBytes ping ${calls}`);
  for (const method of ["onOpen", "onData", "onDrain", "onClose", "onRejected", "drop"]) {
    stream[method](TWO_FRAMES);
  }
  expect([stream.send("ping"), stream.finish(), take()]).toEqual([false, undefined, ""]);
});

test("an error that is not the peer's fault is thrown", () => {
  const { stream } = connected(() => JSON.parse("a bug"));
  expect(() => stream.onData(TWO_FRAMES)).toThrow(SyntaxError);
});
