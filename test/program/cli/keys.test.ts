/** Tests of `get`, `set`, `delete` and `list`. */
import { describe, expect, test } from "bun:test";
import { TestCli } from "./command-line";

const bytes = Uint8Array.from({ length: 256 }, (_, at) => at);

describe("get and set", () => {
  test("a failed condition exits with --conflict-code", async () => {
    const cli = new TestCli();
    const take = ["lock", "mine", "--if-revision", "0"];
    expect((await cli.run(["set", ...take, "--conflict-code", "5"])).code).toBe(0);
    expect(await cli.run(["set", ...take, "--conflict-code", "5"])).toMatchObject({
      code: 5,
      out: "",
      err: "balsa: the condition does not hold: the key is at revision 1",
    });
    expect((await cli.run(["set", ...take])).code).toBe(1);
    const drop = ["delete", "lock", "--if-revision", "9", "--conflict-code"];
    expect((await cli.run([...drop, "255"])).code).toBe(255);
    expect((await cli.run([...drop, "256"])).code).toBe(2);
  });

  test("a value that is too large is invalid input", async () => {
    const input = new Uint8Array(1_048_577);
    const { code, err } = await new TestCli().run(["set", "k", "-", "--as", "bytes"], { input });
    expect([code, err]).toEqual([2, expect.stringContaining("1048577 bytes")]);
  });

  test("round-trips a value, and adds a newline only on a terminal", async () => {
    const cli = new TestCli();
    expect(await cli.run(["set", "name", "balsa"])).toMatchObject({
      code: 0,
      out: "set at revision 1\n",
      err: "",
    });
    expect((await cli.run(["get", "name"])).out).toBe("balsa");
    expect((await cli.run(["get", "name"], { columns: 80 })).out).toBe("balsa\n");
  });

  test("round-trips bytes through a pipe unchanged", async () => {
    const cli = new TestCli();
    const input = new Uint8Array(bytes);
    expect((await cli.run(["set", "b", "-", "--as", "bytes"], { input })).code).toBe(0);
    expect(new Uint8Array((await cli.run(["get", "b"])).bytes)).toEqual(bytes);
    expect((await cli.run(["get", "b"], { columns: 80 })).out).toMatch(/^\\x00[ -~]+\\xff\n$/);
    expect((await cli.json(["get", "b"])).out).toEqual({
      key: "b",
      value: Buffer.from(bytes).toString("base64"),
      encoding: "base64",
      create_revision: 1,
      mod_revision: 1,
      version: 1,
    });
  });

  test("stores text from standard input exactly, and rejects invalid UTF-8", async () => {
    const cli = new TestCli();
    await cli.run(["set", "t", "-"], { input: "\ufefftwo\nlines\n" });
    expect((await cli.run(["get", "t"])).out).toBe("\ufefftwo\nlines\n");
    const refused = await cli.run(["set", "t", "-"], { input: new Uint8Array(bytes) });
    expect(refused.code).toBe(2);
    expect(refused.err).toBe("balsa: the value is not well-formed UTF-8: store it with --as bytes");
  });

  test("stores JSON and prints it in compact form", async () => {
    const cli = new TestCli();
    await cli.run(["set", "j", ' {"a": [1, null]}', "--as", "json"]);
    expect(cli.node.items.get("j")?.value).toEqual({ kind: "json", json: '{"a":[1,null]}' });
    expect((await cli.run(["get", "j"])).out).toBe('{"a":[1,null]}');
    expect((await cli.run(["set", "j", "{", "--as", "json"])).code).toBe(2);
  });

  test("prints stored JSON without JavaScript's conversions", async () => {
    const cli = new TestCli();
    const json = '{"2":{"b":1.0},"1":[-0,"\\u00e9",1e2]}';
    expect((await cli.run(["set", "k", json, "--as", "json"])).code).toBe(0);
    expect((await cli.run(["get", "k"])).out).toBe(json);
    const txn = { input: '{"then":[{"get":"k"},{"list":""}]}' };
    for (const command of ["get k --json", "list", "list --json", "history k", "log", "txn"]) {
      expect((await cli.run(command.split(" "), txn)).out).toContain(json);
    }
  });

  test("rejects JSON that would change, and strips a byte order mark", async () => {
    const cli = new TestCli();
    const changed: readonly (readonly [json: string, expected: string])[] = [
      ["12345678901234567890", "cannot read the number 12345678901234567890 exactly"],
      ["1e400", "cannot read the number 1e400 exactly"],
      ['{"a":1,"a":2}', "two members of the same name"],
    ];
    for (const [json, expected] of changed) {
      const { code, err } = await cli.run(["set", "j", json, "--as", "json"]);
      expect(code).toBe(2);
      expect(err).toContain(expected);
    }
    await cli.run(["set", "j", "-", "--as", "json"], { input: '\ufeff{"a":1}' });
    expect((await cli.run(["get", "j"])).out).toBe('{"a":1}');
  });

  test("a missing key exits with 3 and prints nothing to standard output", async () => {
    const cli = new TestCli();
    const missing = { code: 3, out: "", err: 'balsa: there is no key "no\\nne"' };
    expect(await cli.run(["get", "no\nne"])).toMatchObject(missing);
    expect(await cli.run(["delete", "no\nne"])).toMatchObject(missing);
    expect(await cli.json(["get", "none"])).toMatchObject({
      code: 3,
      out: null,
      err: { code: "key_not_found" },
    });
    expect(await cli.json(["delete", "none"])).toMatchObject({
      code: 3,
      out: { deleted: false },
    });
  });

  test("a stale read prints its maximum age to standard error", async () => {
    const cli = new TestCli();
    await cli.run(["set", "name", "balsa"]);
    cli.node.alter("range", { stalenessMs: 7 });
    expect(await cli.run(["get", "name", "--stale"])).toMatchObject({
      out: "balsa",
      err: "stale read: this node's data is at most 7 ms out of date",
    });
    cli.node.alter("range", { stalenessMs: null });
    expect(await cli.run(["get", "none", "--stale"])).toMatchObject({
      code: 3,
      err: `stale read: the age of this node's data is unknown\nbalsa: there is no key "none"`,
    });
  });

  test("sends conditions and idempotency keys to the node", async () => {
    const cli = new TestCli();
    const first = ["set", "lock", "mine", "--if-revision", "0", "--idempotency-key", "k"];
    expect((await cli.json(first)).out).toMatchObject({ key: "lock", revision: 1 });
    expect((await cli.json(first)).out).toMatchObject({ key: "lock", revision: 1 });
    const late = await cli.json(["set", "lock", "yours", "--if-revision", "0"]);
    expect(late).toMatchObject({
      code: 1,
      out: null,
      err: { code: "precondition_failed", outcome: "not_applied", currentRevision: 1 },
    });
    expect((await cli.run(["delete", "lock", "--if-revision", "2"])).code).toBe(1);
    expect(await cli.run(["delete", "lock", "--if-revision", "1"])).toMatchObject({
      code: 0,
      out: "deleted at revision 2\n",
    });
  });
});

describe("list", () => {
  const stocked = async () => {
    const cli = new TestCli();
    await cli.run(["set", "a/1", "one"]);
    await cli.run(["set", "a/2", "7", "--as", "json"]);
    await cli.run(["set", "b\u001b[31m\t", "-", "--as", "bytes"], { input: "xyz" });
    return cli;
  };

  test("prints a table with control characters escaped", async () => {
    const cli = await stocked();
    const { out } = await cli.run(["list"]);
    expect(out).toBe(
      [
        "KEY            REVISION  VERSION  VALUE",
        'a/1                   1        1  "one"',
        "a/2                   2        1  7",
        "b\\u001b[31m\\t         3        1  <3 bytes>",
        "",
      ].join("\n"),
    );
    expect((await cli.run(["list", "c"])).out).toBe("");
  });

  test("--keys-only prints one key per line", async () => {
    const cli = await stocked();
    expect((await cli.run(["list", "a/", "--keys-only"])).out).toBe("a/1\na/2\n");
    expect((await cli.run(["list", "--keys-only", "--limit", "1"])).out).toBe("a/1\n");
    expect(cli.network.requests.at(-1)).toEndWith("&limit=1");
  });

  test("--json prints one document for any number of pages", async () => {
    const cli = await stocked();
    const { items } = (await cli.json(["list"])).out;
    expect(items.map(({ key, value }: { key: string; value: unknown }) => [key, value])).toEqual([
      ["a/1", "one"],
      ["a/2", 7],
      ["b\u001b[31m\t", "eHl6"],
    ]);
    expect((await cli.json(["list", "none"])).out).toEqual({ items: [] });
    const one = new TestCli();
    await one.run(["set", "k", "v"]);
    await one.node.put(Array.from({ length: 1_000 }, (_, at) => [`k${at}`, "v"]));
    expect((await one.json(["list"])).out.items.length).toBe(1_001);
    expect(one.network.requests.filter((line) => line.includes("/v1/kv?")).length).toBe(2);
  });

  test("truncates rows to the terminal width, counting wide characters", async () => {
    const cli = new TestCli();
    await cli.run(["set", "漢字漢字", "x".repeat(200)]);
    const { out } = await cli.run(["list"], { columns: 40 });
    const [heading, row] = out.split("\n");
    expect(heading).toBe("KEY       REVISION  VERSION  VALUE");
    expect(row).toBe('漢字漢字         1        1  "xxxxxxxxx…');
    expect(Bun.stringWidth(row ?? "")).toBe(40);
    expect((await cli.run(["list"])).out).toContain(`"${"x".repeat(200)}"`);
  });
});
