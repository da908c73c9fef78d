/** The txn command, and the binary keys that it can write. */
import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TestCli } from "./command-line";

describe("txn", () => {
  const body =
    '{"if":[{"key":"k","exists":false}],"then":[{"set":"k","value":1}],"else":[{"get":"k"}]}';

  test("reads standard input and prints the result", async () => {
    const cli = new TestCli();
    const first = await cli.run(["txn"], { input: body });
    expect(first).toMatchObject({
      code: 0,
      out: 'ran the "then" branch; revision 1\n{"key":"k","version":1}\n',
    });
    const second = await cli.run(["txn", "-"], { input: body });
    expect(second.code).toBe(0);
    expect(second.out).toStartWith(
      'ran the "else" branch, because a condition failed; revision 1\n{',
    );
  });
  test("reads a file and sends its JSON unchanged", async () => {
    const cli = new TestCli();
    const folder = mkdtempSync(join(tmpdir(), "balsa-txn-"));
    try {
      const file = join(folder, "txn.json");
      writeFileSync(file, '{"then":[{"set":"k","value":{"a":1.0}}]}');
      const result = await cli.json(["txn", file, "--idempotency-key", "once"]);
      expect(result).toMatchObject({ code: 0, out: { succeeded: true, revision: 1 } });
      expect(cli.node.items.get("k")?.value).toEqual({ kind: "json", json: '{"a":1.0}' });
      expect(cli.network.keysSent).toEqual(["once"]);
      const missing = await cli.run(["txn", join(folder, "none.json")]);
      expect(missing).toMatchObject({ code: 2, err: expect.stringContaining("does not exist") });
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
  test("rejects invalid JSON and reports the node's errors", async () => {
    const cli = new TestCli();
    const broken = await cli.run(["txn"], { input: "{" });
    expect(broken).toMatchObject({
      code: 2,
      err: expect.stringContaining("the transaction is not JSON"),
    });
    const { code, err } = await cli.run(["txn"], { input: '{"then":[{"poke":"k"}]}' });
    expect([code, err]).toEqual([2, expect.stringContaining("then 0: an operation has one of")]);
  });
});

test("a binary key is marked in lists and omitted from completion", async () => {
  const cli = new TestCli();
  const input =
    '{"then":[{"set":"text","value":1},{"set":"a/8=","key_encoding":"base64","value":2}]}';
  expect((await cli.run(["txn"], { input })).code).toBe(0);
  expect((await cli.run(["list", "--keys-only"])).out).toBe("base64:a/8=\ntext\n");
  expect((await cli.run(["list"])).out).toContain("\nbase64:a/8=  ");
  expect((await cli.run(["complete", "--", "history", ""])).out).toBe("text\n:4\n");
});
