/** Tests of TTLs, `touch`, `increment` and the ranges of `list`. */
import { expect, test } from "bun:test";
import { TestCli } from "./command-line";

function start() {
  const cli = new TestCli();
  const run = (line, options?) => cli.run(line.split(" "), options);
  const minutesLeft = async (key) =>
    Math.round((await cli.json(["get", key])).out.expires_in_ms / 60_000);
  return { minutesLeft, run };
}

test("set gives, keeps and removes a TTL, and touch replaces it", async () => {
  const { minutesLeft, run } = start();
  await run("set s zero --ttl 5m --keep-ttl");
  expect(await minutesLeft("s")).toBe(5);
  await run("set s one --ttl 30m");
  await run("set s two --keep-ttl");
  await run("set s two --ttl 5m --keep-ttl");
  expect(await minutesLeft("s")).toBe(30);
  expect((await run("touch s --ttl 30d")).out).toBe("expires in 30d\n");
  expect(await minutesLeft("s")).toBe(30 * 24 * 60);
  await run("set s three");
  expect(await minutesLeft("s")).toBeNaN();
  expect(await run("touch absent --ttl 1s")).toMatchObject({ code: 3, out: "" });
});

test("get shows a TTL only on a terminal, and list only if a key has one", async () => {
  const { run } = start();
  await run("set a 1");
  expect((await run("list")).out).not.toContain("TTL");
  await run("set s ann --ttl 30m");
  expect(await run("get s")).toMatchObject({ out: "ann", err: "" });
  expect(await run("get s", { columns: 80 })).toMatchObject({ err: "expires in 30min" });
  expect((await run("list")).out).toMatch(/TTL +VALUE\na .* - +"1"\ns .* 30min +"ann"\n$/);
});

test("increment prints the new value, and sets the TTL of a new key only", async () => {
  const { minutesLeft, run } = start();
  expect((await run("increment n --ttl 5m")).out).toBe("1\n");
  expect((await run("incr n --by -3 --ttl 1h")).out).toBe("-2\n");
  expect(await minutesLeft("n")).toBe(5);
  for (let tries = 0; tries < 2; tries++) {
    expect((await run("increment n --idempotency-key once")).out).toBe("-1\n");
  }
  await run("set word hello");
  expect(await run("increment word")).toMatchObject({ code: 1, out: "" });
});

test.each([
  ["set k v --ttl 60", "as in 60s"],
  ["set k v --ttl 0s", "above 0"],
  ["touch k", "--ttl"],
  ["increment k --by 1.5", "not an integer"],
  ["list --count --limit 1", "cannot be used with"],
])("rejects %s", async (line, cause) => {
  expect(await start().run(line)).toMatchObject({ code: 2, err: expect.stringContaining(cause) });
});

test("list selects, reverses and counts a range", async () => {
  const { run } = start();
  for (const key of ["a/1", "a/2", "a/3", "b"]) await run(`set ${key} v`);
  expect((await run("list --start a/2 --end b --keys-only")).out).toBe("a/2\na/3\n");
  expect((await run("list a/ --reverse --limit 2 --keys-only")).out).toBe("a/3\na/2\n");
  expect((await run("list --count")).out).toBe("4\n");
  expect((await run("list a/ --start a/2 --count --json")).out).toBe('{"count":2}\n');
});
