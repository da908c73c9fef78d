/** Tests of `export` and `import`. */
import { describe, expect, test } from "bun:test";
import { TXN_BYTES_MAX } from "../../../src/model/limits";
import { TestCli } from "./command-line";

const RECORDS = [
  '{"key":"bytes","value":"AP8=","encoding":"base64"}',
  '{"key":"json","value":{"b":1.0,"2":[1e+21,-0,100000000000000000000],"c":"}\\"{"}}',
  '{"key":"null","value":null}',
  '{"key":"text/é","value":"42 \u0a0d 🎈\\r\\n"}',
  '{"key":"/wA=","key_encoding":"base64","value":"binary key"}',
];
const CLEAN = `${RECORDS.join("\n")}\n`;
const GOOD = '{"key":"good","value":1}\n';

const utf16 = (text) => Buffer.from(text, "utf16le");
const numbered = (count, value = "1") =>
  Array.from({ length: count }, (_, at) => `{"key":"k${10_000 + at}","value":${value}}\n`).join("");

describe("an export equals the imported records", () => {
  test.each(
    Object.entries({
      clean: CLEAN,
      "a BOM": `\ufeff${CLEAN}`,
      "concatenated files with BOMs": RECORDS.map((line) => `\ufeff${line}\n`).join(""),
      CRLF: CLEAN.replaceAll("\n", "\r\n"),
      CR: CLEAN.replaceAll("\n", "\r"),
      "blank lines and no final newline": `\n \n${RECORDS.join("\n\t\n")}`,
      "UTF-16 from PowerShell": utf16(`\ufeff${CLEAN.replaceAll("\n", "\r\n")}`),
      "UTF-16 without a BOM": utf16(CLEAN),
      "big-endian UTF-16": utf16(`\ufeff${CLEAN}`).swap16(),
      "an array": `[${RECORDS.join()}]`,
      "a BOM inside a record": CLEAN.replaceAll(',"value"', ',\r\ufeff"value"'),
      "an array after a BOM": `\ufeff [${RECORDS.join(" , ")}]`,
      "records that start on the last line of another": RECORDS.join(" ").replaceAll(
        '"value"',
        '\r\n"value"',
      ),
      "an indented array": `[\n${RECORDS.join(",\n").replaceAll(',"', ',\n  "')}\n]\n`,
    }),
  )("%s", async (_, input) => {
    const cli = new TestCli();
    expect(await cli.run(["import"], { input })).toMatchObject({
      code: 0,
      out: "imported 5 keys; revision 1\n",
    });
    expect(await cli.run(["export"])).toMatchObject({
      out: CLEAN,
      err: "exported 5 keys at revision 1",
    });
  });
});

describe("import names the line and the cause, and writes nothing", () => {
  test.each([
    [Buffer.from('{"key":"caf\xe9","value":1}', "latin1"), "not UTF-8"],
    ['{"key":"a","value":1\n{"key":"b","value":2}', "line 202, column 1: expected ','"],
    ['{"key":"a","value":"cut', "expected a closing quote"],
    ["{'key':'a'}", "a single quote"],
    ["key,value", "expected a record"],
    ['[{"key":"a","value":1},', "never closed"],
    ['{"key":"a"}', 'no "value"'],
    ['{"key":7,"value":1}', "must be a string"],
    ['{"key":"","value":1}', "empty"],
    [`{"key":"${"k".repeat(2 ** 20 + 1)}","value":1}`, "1048577 bytes"],
    [`{"key":"a","value":"${"é".repeat(786_433)}"}`, "1572866 bytes"],
    ['{"key":"a","value":9007199254740993}', "send a string (line 201, column 20)"],
    ['{"key":"a","value":1,"value":2}', "same name"],
    ['{"key":"a","value":"\\ud800"}', "surrogate"],
    ['{"key":"a","value":"?","encoding":"base64"}', "not base64"],
    ['{"key":"a","value":1,"ttl":60}', "as in 60s"],
    ['{"key":"a","value":1,"expires_in_ms":1e15}', "285 years"],
    ['{"key":"a","value":1,"TTL":"1m"}', 'unknown field "TTL"'],
    ['{"key":"a","value":1,"lease":"4"}', "lease cannot be imported"],
    [`{"key":"${btoa("k10001")}","key_encoding":"base64","value":1}`, "same key is on line 2"],
  ])("case %#", async (last, cause) => {
    const cli = new TestCli();
    const input = Buffer.concat([Buffer.from(numbered(200)), Buffer.from(last)]);
    const { code, err } = await cli.run(["import"], { input });
    expect([code, err]).toEqual([2, expect.stringContaining(cause)]);
    expect(err).toStartWith("balsa: standard input, line 201: ");
    expect((await cli.run(["list", "--count"])).out).toBe("0\n");
  });
});

test("TTLs survive a round trip, and leased keys are skipped", async () => {
  const [source, target] = [new TestCli(), new TestCli()];
  await source.run(["import"], { input: '{"key":"s","value":1,"ttl":"30m"}' });
  const lease = (await source.run(["lease", "grant", "1h"])).out.trim();
  await source.run(["set", "owner", "me", "--lease", lease]);
  const { err, out: input } = await source.run(["export"]);
  expect(err).toEndWith("; skipped 1 key with a lease");
  await target.run(["import"], { input });
  const { items } = (await target.json(["list"])).out;
  expect(items).toMatchObject([{ key: "s", expires_in_ms: expect.closeTo(1_800_000, -4) }]);
});

test("an export stays at one revision while a client writes", async () => {
  const cli = new TestCli();
  const input = numbered(2_100);
  await cli.run(["import"], { input });
  const writes = [];
  const onWrite = () => writes.push(cli.run(["delete", "--prefix", "k12"]));
  const { out } = await cli.run(["export", "k"], { onWrite });
  await Promise.all(writes);
  expect(out).toBe(input);
  expect((await cli.run(["list", "--count"])).out).toBe("2000\n");
});

describe("import refuses the output of an export", () => {
  const expectRefused = async (input) => {
    const { code, err } = await new TestCli().run(["import"], { input });
    expect([code, err]).toEqual([2, expect.stringContaining("is the file incomplete")]);
  };

  test("that was killed after any of its writes", async () => {
    const cli = new TestCli();
    await cli.run(["import"], { input: numbered(2_100) });
    const chunks = [];
    await cli.run(["export"], { onWrite: (chunk) => chunks.push(chunk) });
    expect(chunks.length).toBeGreaterThan(2);
    for (let count = 1; count < chunks.length; count++) {
      await expectRefused(chunks.slice(0, count).join(""));
    }
  });

  test("that failed before its first record", async () => {
    const { code, out } = await new TestCli().run(["export", "--revision", "9"]);
    expect(code).not.toBe(0);
    await expectRefused(out);
  });
});

test("a key that had expired at the export does not delete a live one", async () => {
  const cli = new TestCli();
  await cli.run(["set", "session", "old", "--ttl", "1s"]);
  await cli.run(["set", "session", "new"]);
  cli.node.run(5000);
  const { out: input } = await cli.run(["export", "--revision", "1"]);
  expect((await cli.run(["import"], { input })).out).toBe(
    "imported 0 keys; skipped 1 key that had expired\n",
  );
  cli.node.run(5000);
  expect((await cli.run(["get", "session"])).out).toBe("new");
});

test.each([
  ["the largest text", `"${"v".repeat(TXN_BYTES_MAX)}"`],
  ["bytes above the limit of HTTP", `"${"/".repeat(2_000_000)}","encoding":"base64"`],
  ["the deepest JSON", "[".repeat(512) + "]".repeat(512)],
])("import and rollback write %s", async (_, value) => {
  const cli = new TestCli();
  const input = numbered(1, value);
  expect((await cli.run(["import"], { input })).err).toBe("");
  await cli.run(["delete", "--prefix", "k"]);
  const span = ["--to-revision", "1", "--from-revision", "2"];
  expect((await cli.run(["rollback", "--all", ...span, "--yes"])).err).toBe("");
  expect((await cli.run(["export"])).out === input).toBe(true);
});

test("an import that a node refuses reports how far it got", async () => {
  const cli = new TestCli();
  const { token } = (await cli.json(["auth", "add", "app", "--read", "k", "--write", "k"])).out;
  await cli.run(["auth", "enable"]);
  const input = numbered(128) + GOOD;
  expect(await cli.run(["import"], { environment: { BALSA_TOKEN: token }, input })).toMatchObject({
    code: 1,
    err: expect.stringContaining("stopped at line 129, after 128 of 129 keys"),
  });
});

test("--dry-run and an empty input write nothing", async () => {
  const cli = new TestCli();
  expect((await cli.run(["import", "--dry-run"], { input: GOOD })).out).toBe(
    "would import 1 key\n",
  );
  expect((await cli.run(["import"])).out).toBe("imported 0 keys\n");
  expect((await cli.run(["export"])).out).toBe("");
});

describe("with a raised --max-request-bytes", () => {
  const requestBytesMax = 2 * 1024 * 1024;
  const start = () => new TestCli({ requestLimits: { txnOperationsMax: 128, requestBytesMax } });
  const record = (key, length) => `{"key":"${key}","value":"${"v".repeat(length)}"}\n`;

  test.each([
    ["a larger value", 1, requestBytesMax + 1],
    ["a long key with the largest value", 20_000, requestBytesMax],
  ])("%s is refused before the first write", async (_, keyLength, valueLength) => {
    const cli = start();
    const input = GOOD + record("k".repeat(keyLength), valueLength);
    const { code, err } = await cli.run(["import"], { input });
    expect([code, err]).toEqual([2, expect.stringMatching(/line 2: .*--max-request-bytes/)]);
    expect((await cli.run(["list", "--count"])).out).toBe("0\n");
  });
});
