/** Only macOS has `F_FULLFSYNC`, so these tests use commands of `fcntl` that behave like it. */
import { afterAll, expect, test } from "bun:test";
import { closeSync, openSync } from "node:fs";
import { DriveCache } from "../../src/platform/drive-cache";

const F_GETFD = 1;
const UNKNOWN_COMMAND = 9_999;
const CLOSED = 1_000_000;
const descriptor = openSync(import.meta.path, "r");
afterAll(() => closeSync(descriptor));

const flushed = (cache: DriveCache, file: number) =>
  new Promise((resolve) => cache.startFlush(file, resolve));

test("a blocking flush throws the error of the system call", () => {
  const cache = new DriveCache(F_GETFD);
  expect(() => cache.flush(descriptor)).not.toThrow();
  expect(() => cache.flush(CLOSED)).toThrow("EBADF");
});

test("concurrent background flushes each get their own result", async () => {
  const cache = new DriveCache(F_GETFD);
  const flushes = [descriptor, CLOSED, descriptor].map((file) => flushed(cache, file));
  expect(await Promise.all(flushes)).toMatchObject([null, { code: "EBADF" }, null]);
});

test("a file system without the command causes no error", async () => {
  const cache = new DriveCache(UNKNOWN_COMMAND);
  expect(() => cache.flush(descriptor)).not.toThrow();
  expect(await flushed(cache, descriptor)).toBeNull();
});

test("a process waits for its pending flushes, and then exits", async () => {
  const program = `
    import { DriveCache } from "${import.meta.dir}/../../src/platform/drive-cache";
    const cache = new DriveCache(${F_GETFD});
    cache.startFlush(1, () => cache.startFlush(1, (error) => console.log("error: " + error)));`;
  const child = Bun.spawn([process.execPath, "-e", program]);
  expect([await child.stdout.text(), await child.exited]).toEqual(["error: null\n", 0]);
});
