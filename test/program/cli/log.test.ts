/** The details and filters of `balsa log`. */
import { expect, test } from "bun:test";
import { toForwardRange } from "../../../src/program/cli/commands/log";
import { TestCli } from "./command-line";

const txn = (cli: TestCli, then: readonly object[]) =>
  cli.run(["txn"], { input: JSON.stringify({ then }) });

test("one command says who deleted a key, and when", async () => {
  const cli = new TestCli();
  await cli.run(["set", "users/1", "x"]);
  const { token } = (await cli.json(["auth", "enable"])).out.administrator;
  const environment = { BALSA_TOKEN: token };
  await cli.run(["delete", "--prefix", "users/"], { environment });
  await cli.run(["set", "users/10", "x"], { environment });
  const { err, out } = await cli.run(["log", "users/1"], { environment });
  expect(out.split("\n").map((line) => line.trim().split(/ {2,}/).slice(2))).toEqual([
    ["COMMAND", "VALUE", "REVISION", "TIME", "ACCOUNT", "DETAILS"],
    ["SET users/1", '"x"', "1", expect.stringMatching(/Z$/), "-"],
    ["TXN", "2", expect.stringMatching(/Z$/), "admin", "delete prefix users/; deleted users/1"],
    [],
  ]);
  expect(err).toBe("");
});

test("a pipe gets whole keys and values, and further columns only with --wide", async () => {
  const cli = new TestCli();
  const [key, value] = ["k".repeat(300), "v".repeat(300)];
  await cli.run(["set", key, value]);
  await cli.run(["delete", "--prefix", "k"]);
  const rows = async (...args: string[]) => {
    const { out } = await cli.run(["log", "--limit", "2", ...args]);
    return out.split("\n", 3).map((line) => line.trim().split(/ {2,}/).slice(2));
  };
  expect(await rows()).toEqual([
    ["COMMAND", "VALUE"],
    [`SET ${key}`, `"${value}"`],
    ["TXN", expect.stringMatching(/^delete prefix k; deleted k+/)],
  ]);
  expect((await rows("--wide"))[0]).toEqual(["COMMAND", "VALUE", "REVISION", "TIME", "DETAILS"]);
});

test("a search reads several pages, and says how to continue", async () => {
  const cli = new TestCli({ limits: { readPageBytes: 100 } });
  for (const key of ["a/1", "a/2", "b", "a/3", "b", "b"]) await cli.run(["set", key, "x"]);
  const keys = async (...args: string[]) =>
    JSON.parse((await cli.run(["log", "--json", ...args])).out).items.map(({ key }) => key);
  const { err } = await cli.run(["log", "--prefix", "a/", "--limit", "2"]);
  expect(await keys("--prefix", "a/", "--limit", "2")).toEqual(["a/2", "a/3"]);
  const before = err.split(" ").slice(0, 2);
  expect(await keys("--prefix", "a/", ...before)).toEqual(["a/1"]);
  expect(await keys("--limit", "2", ...before)).toEqual([null, "a/1"]);
  expect(await keys("--limit", "3")).toEqual(["a/3", "b", "b"]);
});

test("a search says when the log does not reach back far enough", async () => {
  const cli = new TestCli();
  await cli.run(["set", "old", "x"]);
  await cli.node.truncateLog();
  expect(await cli.run(["log", "old"])).toMatchObject({
    code: 0,
    out: "no matching entries\n",
    err: expect.stringContaining("The log reaches back only to index"),
  });
});

test.each([undefined, 100])("keys cannot control the output, with %p columns", async (columns) => {
  const cli = new TestCli();
  await txn(cli, [
    { set: "a\x1b[2J\n\u202e", value: 1 },
    { set: "b, delete c", value: 1 },
    { set: "/w==", key_encoding: "base64", value: 1 },
  ]);
  const { out } = await cli.run(["log", "--limit", "1"], { columns });
  expect(out).toContain('set "a\\u001b[2J\\n\\u202e", set "b, delete c", set base64:/w==\n');
  expect(out.split("\n")).toHaveLength(columns === undefined ? 3 : 4);
});

test("contradictory options are refused", async () => {
  const cli = new TestCli();
  expect((await cli.run(["log", "a", "--prefix", "b"])).code).toBe(2);
  expect((await cli.run(["log", "--from", "2", "--before", "3"])).code).toBe(2);
});

test.each([
  [undefined, { from: 11, limit: 20 }],
  [99, { from: 11, limit: 20 }],
  [9, { from: 5, limit: 5 }],
  [3, { from: 3, limit: 1 }],
])("reading entries 5 to 30 backward from %p reads %j forward", (from, range) => {
  const oldest = { commit_index: 30, items: [{ index: 5 }] };
  expect(toForwardRange({ from, limit: 20 }, oldest)).toEqual(range);
});
