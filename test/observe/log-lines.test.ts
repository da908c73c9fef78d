import { expect, test } from "bun:test";
import { nodeId } from "../../src/model/types";
import { logLines } from "../../src/observe/log-lines";

test("a JSON log has one object per line, whatever the message and the facts contain", () => {
  const lines: string[] = [];
  const write = (line: string) => lines.push(line) > 0;
  const log = logLines({ node: nodeId(1), format: "json", level: "info", wallMs: () => 0, write });
  const message = 'a "b"\n\u009b\u2028';
  log("warn", message, { level: 5, term: 2, cause: null });
  expect(lines).toEqual([expect.stringMatching(/^[ -~]+\n$/)]);
  const head = { time: "1970-01-01T00:00:00.000Z", level: "warn", node: 1, message };
  expect(JSON.parse(lines.join(""))).toEqual({ ...head, fact_level: 5, term: 2, cause: null });
});
