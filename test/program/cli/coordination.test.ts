/** Tests of `lease`, `lock` and `elect`. */
import { expect, test } from "bun:test";
import { VARIABLES } from "../../../src/program/config/config";
import { streaming } from "../../client/scripted-stream";
import { TestCli } from "./command-line";

test("a lease is granted, used, listed and revoked", async () => {
  const cli = new TestCli();
  const { out } = await cli.run(["lease", "grant", "30s"]);
  const lease = out.trim();
  expect((await cli.run(["set", "services/a", "here", "--lease", lease])).code).toBe(0);
  expect((await cli.run(["lease"])).out).toBe(
    `${"LEASE".padStart(lease.length)}  TTL  LEFT  KEYS\n${lease}  30s   30s  services/a\n`,
  );
  expect(await cli.json(["lease"])).toMatchObject({ out: { items: [{ lease, key_count: 1 }] } });
  for (const words of [
    ["lease", "keep"],
    ["set", "k", "v", "--lease"],
  ]) {
    expect((await cli.run(["complete", "--", ...words, ""])).out).toBe(`${lease}\n:4\n`);
  }
  expect((await cli.run(["lease", "revoke", lease])).out).toBe("revoked; deleted 1 keys\n");
  expect((await cli.run(["lease"])).out).toBe("there are no leases\n");
  expect((await cli.run(["lease", "keep", lease])).code).toBe(3);
});

test("lock and elect pass the fencing token to a command and return its exit code", async () => {
  const cli = new TestCli();
  for (const kind of ["lock", "elect"]) {
    const { code } = await cli.run([kind, "job", "--", "./backup.sh", "--all"]);
    expect(code).toBe(9);
  }
  const [first, second] = cli.commands;
  expect(first?.command).toEqual(["./backup.sh", "--all"]);
  expect(first?.variables.BALSA_LOCK_KEY).toStartWith("job/");
  // Otherwise a nested `balsa` would warn about unknown settings.
  const given = Object.keys(first?.variables ?? {});
  expect(given.filter((name) => !VARIABLES.has(name))).toEqual([]);
  const tokenOf = (run) => Number(run?.variables.BALSA_LOCK_TOKEN);
  expect(tokenOf(second)).toBeGreaterThan(tokenOf(first));
  expect(cli.node.items.size).toBe(0);
});

test("lock exits with --conflict-code if the lock is held", async () => {
  const cli = new TestCli();
  const { lease } = JSON.parse((await cli.run(["lease", "grant", "30s", "--json"])).out);
  await cli.run(["set", `job/${lease}`, "somebody", "--lease", lease]);
  const args = ["lock", "job", "--wait", "0ms", "--conflict-code", "5", "--", "true"];
  const { code, err } = await cli.run(args);
  expect([code, err]).toEqual([5, expect.stringContaining("the lock is held")]);
  expect(cli.commands).toEqual([]);
});

test("lease keep retries while no node responds", async () => {
  const cli = new TestCli();
  const lease = (await cli.run(["lease", "grant", "30s"])).out.trim();
  for (const port of [8081, 8082, 8083]) {
    const frozen = Array(40).fill("frozen");
    cli.network.script(`http://127.0.0.1:${port}`, ...frozen, "up");
  }
  const enough = new AbortController();
  const { code, err } = await cli.run(["lease", "keep", lease], {
    signal: enough.signal,
    onPause: () => enough.abort(),
  });
  expect([code, err]).toEqual([0, ""]);
  expect(cli.network.requests.length).toBeGreaterThan(40);
});

test("elect without a command reports an outage and the leader after it", async () => {
  const cli = new TestCli();
  const { network } = cli;
  const leader = { key: "job/1", token: 7, value: "ada" };
  const event = `event: leader\ndata: ${JSON.stringify({ name: "job", leader })}\n\n`;
  network.script(
    "http://127.0.0.1:8081",
    streaming(1, [event]),
    streaming(1, [event], "is silent"),
  );
  for (const port of [8082, 8083]) network.script(`http://127.0.0.1:${port}`, "refused");
  const enough = new AbortController();
  let lines = 0;
  const onWrite = () => ++lines === 2 && enough.abort();
  const { err, out } = await cli.run(["elect", "job"], { signal: enough.signal, onWrite });
  expect(out).toBe('7  job/1  "ada"\n'.repeat(2));
  expect(err.split("\n")).toEqual([
    "balsa: the stream ended; this command resumes when a node responds",
    "balsa: this command has resumed",
  ]);
});
