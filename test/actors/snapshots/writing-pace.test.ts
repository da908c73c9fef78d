import { describe, expect, test } from "bun:test";
import { WritingPace } from "../../../src/actors/snapshots/writing-pace";

describe("snapshot pacing", () => {
  /** A file of 400 bytes, to be written while the log grows by 1,000. */
  const begin = ({ fileBytes = 400, logBytesMax = 6_000 } = {}) => {
    const log = { bytesWritten: 5_000 };
    const file = { byteLength: 0 };
    return { file, log, pace: new WritingPace({ log, logBytesMax, file, fileBytes }) };
  };

  test("is not behind while the log does not grow", () => {
    expect(begin().pace.isBehind).toBe(false);
  });
  test("is behind when the log budget is used faster than the snapshot is written", () => {
    const { file, log, pace } = begin();
    log.bytesWritten += 250;
    expect(pace.isBehind).toBe(true);
    file.byteLength = 100;
    expect(pace.isBehind).toBe(false);
    log.bytesWritten += 1;
    expect(pace.isBehind).toBe(true);
  });
  test("finishes within the log budget, and stays behind if the file exceeds its estimate", () => {
    const { file, log, pace } = begin();
    log.bytesWritten = 6_000;
    file.byteLength = 399;
    expect(pace.isBehind).toBe(true);
    file.byteLength = 400;
    expect(pace.isBehind).toBe(false);
    log.bytesWritten = 6_001;
    expect(pace.isBehind).toBe(true);
    file.byteLength = 4_000;
    expect(pace.isBehind).toBe(true);
  });
  test("stays behind when the log budget is zero", () => {
    for (const logBytesMax of [5_000, 4_000]) {
      const { file, log, pace } = begin({ logBytesMax });
      log.bytesWritten += 1;
      for (file.byteLength = 0; file.byteLength < 400; file.byteLength += 100) {
        expect(pace.isBehind).toBe(true);
      }
    }
  });
  test("is not behind for an empty state while log budget remains", () => {
    const { log, pace } = begin({ fileBytes: 0 });
    log.bytesWritten = 6_000;
    expect(pace.isBehind).toBe(false);
  });
});
