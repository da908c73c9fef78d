import { expect, test } from "bun:test";
import { BodyWriter } from "../../src/base/streams";

function writerWith(pull = () => {}) {
  const counts = { pulls: 0, releases: 0 };
  const writer = new BodyWriter({
    bufferBytes: 4,
    pull() {
      counts.pulls++;
      pull();
    },
    release: () => counts.releases++,
  });
  return { counts, writer };
}

test("the producer is pulled only when the buffer has space", async () => {
  const { counts, writer } = writerWith();
  writer.write(new Uint8Array(3));
  expect(writer.isWritable).toBeTrue();
  writer.write(new Uint8Array(1));
  await Bun.sleep(0);
  expect([writer.isWritable, counts.pulls]).toEqual([false, 0]);
  await writer.body.getReader().read();
  expect([writer.isWritable, counts.pulls]).toEqual([true, 1]);
});

test("shared bytes are sliced without a copy, and count until reading starts", async () => {
  const { writer } = writerWith();
  const shared = Uint8Array.from({ length: 150_000 }, (_, at) => at % 251);
  writer.writeShared([Uint8Array.of(1), shared]);
  expect(writer.queuedBytes).toBe(150_001);
  const reader = writer.body.getReader();
  await reader.read();
  expect(writer.queuedBytes).toBe(0);
  reader.releaseLock();
  writer.end();
  const slices = await Array.fromAsync(writer.body);
  expect(slices.map(({ buffer }) => buffer === shared.buffer)).toEqual([true, true, true]);
  expect(Buffer.concat(slices).equals(shared)).toBeTrue();
});

test("ending delivers the buffered and the last bytes, and releases once", async () => {
  const { counts, writer } = writerWith();
  writer.write(Uint8Array.of(1));
  writer.end(Uint8Array.of(2));
  writer.write(Uint8Array.of(3));
  writer.end(Uint8Array.of(4));
  expect(await new Response(writer.body).bytes()).toEqual(Uint8Array.of(1, 2));
  expect(counts.releases).toBe(1);
});

test("a reader that cancels releases the producer once", async () => {
  const { counts, writer } = writerWith();
  await writer.body.cancel();
  writer.end();
  expect([writer.isClosed, counts.releases]).toEqual([true, 1]);
});

test("a producer that throws fails the stream and is released", async () => {
  const { counts, writer } = writerWith(() => {
    throw new Error("cannot encode");
  });
  await expect(writer.body.getReader().read()).rejects.toThrow("cannot encode");
  expect(counts.releases).toBe(1);
});
