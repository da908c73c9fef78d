import { expect, test } from "bun:test";
import { stubMonitor } from "./static-diagnostics";

test("logs every transition with its reason at debug level", () => {
  const lines: string[] = [];
  const { monitor } = stubMonitor({
    logger: (level, message, facts) => lines.push(`${level} ${message}: ${facts?.reason}`),
  });
  expect(lines).toEqual([
    expect.stringMatching(/^debug recovery: new → recovered: start 2: found /),
  ]);
  monitor.end("failed", "the disk is gone");
  monitor.end("stopped", "in good order");
  // Only the first reason for stopping is recorded.
  expect(lines.slice(1)).toEqual(["debug recovery: recovered → gone: the disk is gone"]);
});
