/** Tests of logging to a slow reader, a closed pipe and a full disk. */
import { afterAll, expect, test } from "bun:test";
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeId } from "../../../src/model/types";
import { logLines } from "../../../src/observe/log-lines";
import { LogStream, WAITING_BYTES_MAX } from "../../../src/program/process/log-stream";

const folder = mkdtempSync(join(tmpdir(), "balsa-log-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** A pipe with both ends in this process. */
function openPipe(name: string) {
  const path = join(folder, name);
  Bun.spawnSync(["mkfifo", path]);
  const { O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;
  const reader = openSync(path, O_RDONLY | O_NONBLOCK);
  return { reader, writer: openSync(path, O_WRONLY | O_NONBLOCK) };
}

/** Reads the current content of the pipe. */
function readAll(descriptor: number): string {
  const bytes = Buffer.alloc(WAITING_BYTES_MAX);
  try {
    return bytes.toString("utf8", 0, readSync(descriptor, bytes));
  } catch {
    return "";
  }
}

test("drops lines above the buffer limit and delivers the rest in order", () => {
  const { reader, writer } = openPipe("slow");
  const log = new LogStream(writer);
  const line = (at: number) => `${at} ${"x".repeat(1_000)}\n`;
  let taken = 0;
  while (log.write(line(taken))) taken++;
  expect(taken * 1_000).toBeGreaterThan(WAITING_BYTES_MAX);
  expect(taken * 1_000).toBeLessThan(WAITING_BYTES_MAX * 2);
  let received = "";
  while (received.length < taken * 1_000) {
    received += readAll(reader);
    log.finish(0);
  }
  received += readAll(reader);
  expect(received === Array.from({ length: taken }, (_, at) => line(at)).join("")).toBe(true);
  expect(log.write("more\n")).toBe(true);
  expect(readAll(reader)).toBe("more\n");
});

test("writes a line that exceeds the buffer limit, such as the audit record of a long key", () => {
  const path = join(folder, "long");
  const descriptor = openSync(path, "a");
  expect(new LogStream(descriptor).write(`${"k".repeat(WAITING_BYTES_MAX)}\n`)).toBe(true);
  closeSync(descriptor);
  expect(statSync(path).size).toBe(WAITING_BYTES_MAX + 1);
});

test("flushes buffered lines when a slow reader catches up", async () => {
  const { reader, writer } = openPipe("late");
  const log = new LogStream(writer);
  const text = "y".repeat(200_000);
  expect(log.write(text)).toBe(true);
  let received = "";
  while (received.length < text.length) {
    received += readAll(reader);
    await Bun.sleep(1);
  }
  expect(received === text).toBe(true);
});

test("drops lines without failing on a closed pipe or a full disk", () => {
  const { reader, writer } = openPipe("gone");
  closeSync(reader);
  const log = new LogStream(writer);
  expect([log.write("one\n"), log.write("two\n")]).toEqual([false, false]);
  if (process.platform !== "linux") return;
  expect(new LogStream(openSync("/dev/full", "w")).write("one\n")).toBe(false);
});

test("reports the number of dropped lines when writing resumes", () => {
  const written: string[] = [];
  let hasFreeSpace = false;
  const logger = logLines({
    node: nodeId(1),
    level: "info",
    wallMs: () => 0,
    write: (line) => hasFreeSpace && written.push(line) > 0,
  });
  for (const message of ["a", "b", "c"]) logger("info", message);
  hasFreeSpace = true;
  logger("info", "d");
  logger("info", "e");
  const time = "1970-01-01T00:00:00.000Z";
  expect(written.join("")).toBe(
    `${time} warn  node=1 lines of this log were lost | lines=3\n` +
      `${time} info  node=1 d\n${time} info  node=1 e\n`,
  );
});
