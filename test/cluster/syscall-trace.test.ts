import { expect, test } from "bun:test";
import { durableAt, parseTrace, respondedAt } from "./harness/syscall-trace";

const trace = parseTrace(
  [
    '10 100.000100 pwrite64(5, "..needle-1..", 12, 0) = 12 <0.000050>',
    "11 100.000120 fdatasync(5 <unfinished ...>",
    '10 100.000200 pwrite64(5, "..needle-2..", 12, 12 <unfinished ...>',
    "11 100.000400 <... fdatasync resumed>) = 0 <0.000280>",
    "10 100.000500 <... pwrite64 resumed>) = 12 <0.000300>",
    '10 100.000600 sendto(9, "HTTP/1.1 200 OK\\r\\n..needle-1", 30, 0, NULL, 0) = 30 <0.000010>',
    // Short process ids are padded to five columns.
    "11    100.000700 fdatasync(5) = 0 <0.000500>",
    '10 100.001300 pwrite64(5, "..needle-4..", 12, 24) = 12 <0.000050>',
    "11 100.001400 fdatasync(6) = 0 (DELAYED) <0.000100>",
    "11 100.002000 +++ exited with 0 +++",
  ].join("\n"),
);

test("a sync that starts before a write completes does not cover it", () => {
  // needle-1's write ended at .000150, the first sync had begun at .000120.
  expect(durableAt(trace, "needle-1")).toBeCloseTo(100.0012, 6);
  expect(durableAt(trace, "needle-2")).toBeCloseTo(100.0012, 6);
  expect(durableAt(trace, "needle-3")).toBeNull();
});

test("a sync of another file does not cover a write", () => {
  expect(trace.at(-1)).toMatchObject({ name: "fdatasync" });
  expect(durableAt(trace, "needle-4")).toBeNull();
});

test("a response is found by its content", () => {
  expect(respondedAt(trace, "needle-1")).toBeCloseTo(100.0006, 6);
  expect(respondedAt(trace, "needle-2")).toBeNull();
});
