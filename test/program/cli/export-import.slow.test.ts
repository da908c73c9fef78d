/** The slow cases of `export-import.test.ts`. */
import { describe, expect, test } from "bun:test";
import { TestCli } from "./command-line";

const GOOD = '{"key":"good","value":1}\n';

const numbered = (count, value = "1") =>
  Array.from({ length: count }, (_, at) => `{"key":"k${10_000 + at}","value":${value}}\n`).join("");

test("large values are divided among transactions", async () => {
  const input = numbered(3, `"${"v".repeat(700_000)}"`);
  expect((await new TestCli().json(["import"], { input })).out).toEqual({
    imported: 3,
    revision: 3,
  });
});

describe("with a raised --max-request-bytes", () => {
  const requestBytesMax = 2 * 1024 * 1024;
  const start = () => new TestCli({ requestLimits: { txnOperationsMax: 128, requestBytesMax } });
  const record = (key, length) => `{"key":"${key}","value":"${"v".repeat(length)}"}\n`;

  test("the largest value survives a round trip", async () => {
    const cli = start();
    const input = GOOD + record("large", requestBytesMax);
    expect((await cli.run(["import", "--dry-run"], { input })).out).toBe("would import 2 keys\n");
    expect((await cli.run(["list", "--count"])).out).toBe("0\n");
    expect((await cli.run(["import"], { input })).out).toBe("imported 2 keys; revision 2\n");
    expect((await cli.run(["export"])).out === input).toBe(true);
  });
});
