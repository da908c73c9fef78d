/** Stored text must not control the terminal. */
import { expect, test } from "bun:test";
import { logLines } from "../../../src/observe/log-lines";
import { TestCli } from "./command-line";

const HOSTILE = "a\u001b[2J\u001b[31m\u001b]0;title\u0007\u009b1m\u007f\r\u202e\u2066\u200fz";
const RAW = /[^\n\P{Cc}]|\p{Bidi_Control}/u;

test("no command prints control characters of keys, values or arguments raw", async () => {
  const cli = new TestCli();
  const lease = (await cli.run(["lease", "grant", "1m"])).out.trim();
  await cli.run(["set", HOSTILE, HOSTILE, "--lease", lease]);
  await cli.run(["set", "utf8", HOSTILE, "--as", "bytes"]);
  const input = JSON.stringify({ then: [{ get: HOSTILE }] });
  const lines = [
    ...[["get", HOSTILE], ["get", "utf8"], ["get", `${HOSTILE}?`], ["history", HOSTILE], ["txn"]],
    ...[["list"], ["list", "--keys-only"], ["lease"], ["watch", HOSTILE, "--initial"]],
    ...[[HOSTILE], ["get", "k", "--timeout", HOSTILE], ["txn", HOSTILE]],
  ];
  for (const args of lines.flatMap((line) => [line, [...line, "--json"]])) {
    const stop = new AbortController();
    const options = { columns: 400, input, signal: stop.signal, onWrite: () => stop.abort() };
    const { err, out } = await cli.run(args, options);
    expect(out + err).not.toBe("");
    expect(out + err).not.toMatch(RAW);
  }
  const { out } = await cli.run(["get", HOSTILE, "--json"], { columns: 80 });
  expect(JSON.parse(out).value).toBe(HOSTILE);
  expect((await cli.run(["get", HOSTILE])).out).toBe(HOSTILE);
});

test("get keeps lines and tabs on a terminal, and escapes binary values", async () => {
  const cli = new TestCli();
  const binary = new Uint8Array([0x41, 0x1b, 0x9b, 0xff]);
  await cli.run(["set", "text", "é\tb\nc"]);
  await cli.run(["set", "binary", "-", "--as", "bytes"], { input: binary });
  expect((await cli.run(["get", "text"], { columns: 80 })).out).toBe("é\tb\nc\n");
  expect((await cli.run(["get", "binary"], { columns: 80 })).out).toBe("A\\x1b\\x9b\\xff\n");
  expect([...(await cli.run(["get", "binary"])).bytes]).toEqual([...binary]);
  expect(await cli.run(["backup", "-"], { columns: 80 })).toMatchObject({ code: 2, out: "" });
});

test("a node's log line stays one line of text", () => {
  let written = "";
  const write = (line) => {
    written += line;
    return true;
  };
  const log = logLines({ node: 1, level: "info", wallMs: () => 0, write });
  log("warn", `${HOSTILE}\nforged`, { name: HOSTILE });
  expect(written).not.toMatch(RAW);
  expect(written.split("\n")).toHaveLength(2);
});

test("the name of an account or role stays on its line, also in a pipe", async () => {
  const cli = new TestCli();
  const name = `${HOSTILE}\nroot`;
  for (const args of [
    ["role", "set", name],
    ["add", name, "--certificate"],
    ["grant-role", name, name],
    [],
    ["role", "remove", name],
    ["remove", name],
  ]) {
    const { code, out } = await cli.run(["auth", ...args]);
    expect(code).toBe(0);
    expect(out).toContain('z\\nroot"');
    expect(out).not.toMatch(RAW);
  }
});
