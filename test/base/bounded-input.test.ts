import { expect, test } from "bun:test";
import { createReadStream, readFileSync } from "node:fs";
import { readBoundedFile, readBoundedStream } from "../../src/base/bounded-input";
import { httpBodyBytesMax, REQUEST_LIMIT_CEILINGS } from "../../src/model/request-limits";
import { REQUEST_INPUT_LIMIT } from "../../src/program/cli/input";

/** It is longer than one chunk. */
const FILE = `${import.meta.dir}/../../package-lock.json`;
const limit = (bytesMax: number) => ({ bytesMax, subject: "a sample" });

test.each([
  ["a file", async (path, limit) => readBoundedFile(path, limit)],
  ["a stream", (path, limit) => readBoundedStream(path, createReadStream(path), limit)],
])("%s is read up to exactly its limit, even if it never ends", async (_, read) => {
  const whole = readFileSync(FILE);
  expect(await read(FILE, limit(whole.length))).toEqual(whole);
  await expect(read(FILE, limit(whole.length - 1))).rejects.toThrow("is larger than");
  await expect(read("/dev/zero", limit(2 ** 20))).rejects.toThrow(
    "/dev/zero is larger than 1 MiB, the limit for a sample",
  );
});

test("the command line reads any request that a node can be configured to accept", () => {
  expect(REQUEST_INPUT_LIMIT.bytesMax).toBeGreaterThan(httpBodyBytesMax(REQUEST_LIMIT_CEILINGS));
});
