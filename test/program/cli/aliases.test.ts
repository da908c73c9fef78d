/** Aliases and hints for users of etcdctl and redis-cli, and the forms of `--prefix`. */
import { expect, test } from "bun:test";
import { keysAndPrefixes } from "../../../src/program/cli/prefix-option";
import { TestCli } from "./command-line";

async function withKeys(...keys) {
  const cli = new TestCli();
  const run = (line, options) => cli.run(line.split(" "), options);
  for (const key of keys) expect((await run(`put -- ${key} v`)).code).toBe(0);
  return run;
}

test("aliases run the command with the same meaning", async () => {
  const run = await withKeys("a/1", "a/2", "b", "put");
  expect((await run("--timeout 1.5min GET put")).out).toBe("v");
  expect((await run("keys a/*")).out).toBe("a/1\na/2\n");
  expect((await run("del b")).code).toBe(0);
  expect((await run("rm put")).code).toBe(0);
  expect((await run("keys *")).out).toBe("a/1\na/2\n");
  expect((await run("version")).out).toBe("1.2.3\n");
  const same = {
    "member list": "members list",
    "endpoint status": "status",
    "snapshot save": "backup",
    "lease keep-alive": "lease keep",
    "move-leader": "transfer",
  };
  for (const [alias, command] of Object.entries(same)) {
    expect((await run(`help ${alias}`)).out).toStartWith(`Usage: balsa ${command} `);
  }
});

test("leases are listed, shown and renewed as with etcdctl", async () => {
  const run = await withKeys();
  const id = (await run("lease grant 1h")).out.trim();
  await run(`put owner me --lease=${id}`);
  for (const line of ["lease list", `lease timetolive ${id} --keys`]) {
    expect((await run(line)).out).toMatch(/60min +60min +owner\n$/);
  }
  expect((await run(`lease keep-alive --once ${id}`)).out).toBe("renewed for 60min\n");
});

test("a command without an exact equivalent prints a hint", async () => {
  const run = await withKeys();
  const hints = {
    "endpoint health": "/readyz",
    "snapshot restore file": "balsa restore <file>",
    "member update 1": "balsa members move",
    "lease grant 60": "as in 60s",
    "set k v EX 10": "--ttl",
    "setnx k v": "--if-revision 0",
    "keys a*b": "only prefixes",
    "get k --rev=3": "--revision",
    "-w json get k": "--json",
  };
  for (const [line, hint] of Object.entries(hints)) {
    expect(await run(line)).toMatchObject({ code: 2, err: expect.stringContaining(hint) });
  }
});

test("--prefix takes its value before or after it, in every command", async () => {
  const run = await withKeys("a/1", "a/2", "b/1", "-c");
  for (const command of ["get", "list"]) {
    for (const form of ["a/ --prefix", "--prefix a/", "--prefix=a/"]) {
      expect((await run(`${command} ${form} --keys-only`)).out).toBe("a/1\na/2\n");
    }
    expect((await run(`${command} --help`)).out).not.toContain("preset");
  }
  expect((await run("list --keys-only --prefix -c")).out).toBe("-c\n");
  for (const wrong of ["del --prefix", "del --prefix=", "del a/ --prefix b/", "del"]) {
    expect((await run(wrong)).code).toBe(2);
  }
  expect((await run("del a/ --prefix")).out).toStartWith("deleted 2 keys at revision");
  expect((await run("delete --prefix b/")).out).toStartWith("deleted 1 key at revision");
  expect((await run("keys")).out).toBe("-c\n");
  const stop = new AbortController();
  const options = { signal: stop.signal, onWrite: () => stop.abort() };
  await run("put d/1 v");
  expect((await run("watch d/ --prefix --initial", options)).out).toContain("d/1");
});

test("watch combines keys with named prefixes", () => {
  expect(keysAndPrefixes(["a"], ["b/", "c/"])).toEqual({ keys: ["a"], prefixes: ["b/", "c/"] });
});

test("malformed JSON is reported with its position", async () => {
  const run = await withKeys();
  const { code, err } = await run("txn", { input: '{\n"then": [,]}' });
  expect([code, err]).toEqual([2, expect.stringContaining("line 2, column 10")]);
});
