import { expect, test } from "bun:test";
import {
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameBuffer,
} from "../../../src/api/grpc/h2/frames";

function bufferWith(frameCount, byte) {
  const buffer = new FrameBuffer();
  const payload = new Uint8Array(FRAME_BYTES_MAX).fill(byte);
  for (let count = 0; count < frameCount; count++) buffer.frame(FRAME.DATA, 0, 1, payload);
  return buffer;
}

const payloadBytes = (buffer) => new Set(buffer.view().subarray(FRAME_HEADER_BYTES));

test("a large array is reused by one connection at a time, once all of it is written", () => {
  const first = bufferWith(8, 1);
  const memory = first.view().buffer;
  first.written(first.length - 1);
  expect(bufferWith(1, 2).view().buffer === memory).toBe(false);
  first.written(1);

  const second = bufferWith(1, 3);
  const third = bufferWith(1, 4);
  first.frame(FRAME.DATA, 0, 1, Uint8Array.of(5));
  expect(second.view().buffer === memory).toBe(true);
  expect([second, third, first].map(payloadBytes)).toEqual([3, 4, 5].map((at) => new Set([at])));
});
