/** `balsa usage`, and the owners in `balsa lease`. */
import { expect, test } from "bun:test";
import { fakeResponse } from "../../client/fake-network";
import { TestCli } from "./command-line";

test("prints the memory by kind, prefix and account, and the budgets in use", async () => {
  const cli = new TestCli({ limits: { quotaBytes: 1 << 20 } });
  await cli.node.put([
    ["jobs/1", "x".repeat(300_000)],
    ["bell\x07\x1b[2J/1", "x"],
  ]);
  await cli.node.grant();
  expect((await cli.run(["usage"])).out).toEndWith("All budgets are idle.\n");
  const holders = [{ holder: "10.0.0.7:5000", amount: 2048 }];
  cli.node.overrides.budgets = () => [
    { name: "large_responses", capacity: 4096, used: 2048, holders },
  ];
  const { code, err, out } = await cli.run(["usage"]);
  expect([code, err]).toEqual([0, ""]);
  expect(out).toStartWith("The data uses 294 KiB, 28 % of the memory quota of 1 MiB.\n");
  expect(out).toMatch(/^ *293 KiB +0 bytes +1 +jobs\/$/m);
  expect(out).toMatch(/^\(no account\) +1 +0 +0 +\d+ bytes$/m);
  expect(out).toMatch(/^ +1 +large_responses +2 KiB +4 KiB +10.0.0.7:5000 2 KiB$/m);
  expect(out).toMatch(/^[ -~\n]+bell[ -~\n]+$/);
});

test("takes a prefix and a limit, and prints JSON", async () => {
  const cli = new TestCli();
  await cli.node.put(["a/1", "a/22", "b/1"].map((key) => [key, "v"]));
  const { out } = await cli.json(["usage", "a/", "--limit", "1"]);
  expect(out.prefixes).toMatchObject([{ prefix: "a/22", is_key: true }]);
  expect(out).toMatchObject({ quota: null, selected: { keys: 2 }, total: { keys: 3 } });
  expect((await cli.run(["usage", "a/"])).out).toContain("The prefixes cover 2 of 3 keys.");
  expect((await cli.run(["usage", "--limit", "101"])).err).toContain("from 1 to 100");
});

test("adds the budgets of the other nodes, and reports endpoints that it skips", async () => {
  const cli = new TestCli();
  const holders = [{ kind: "account", name: "shop", amount: 7 }];
  const budgets = [{ name: "watches", unit: "count", capacity: 9, used: 7, holders }];
  const nodeOf = (cluster: string, node: number) => () =>
    fakeResponse(
      200,
      { node, budgets },
      { "content-type": "application/json", "x-balsa-node": `${node}`, "x-balsa-cluster": cluster },
    );
  cli.network.script("http://b:2", nodeOf("c0ffee", 2));
  cli.network.script("http://c:3", nodeOf("other", 3));
  cli.network.script("http://d:4", "refused");
  const { code, err, out } = await cli.run(["usage", "--endpoints", "a:1,b:2,c:3,d:4"]);
  expect(code).toBe(0);
  expect(out).toMatch(/HELD BY\n +2 +watches +7 +9 +shop 7\n$/);
  expect(err).toContain("http://c:3 belongs to another cluster");
  expect(err).toContain("no budgets from http://d:4");
  const json = await cli.json(["usage", "--endpoints", "a:1,b:2"]);
  expect(json.out.other_nodes).toEqual([{ node: 2, budgets }]);
});

test("`balsa lease` shows owners once leases have them", async () => {
  const cli = new TestCli();
  await cli.run(["lease", "grant", "1h"]);
  expect((await cli.run(["lease"])).out).not.toContain("OWNER");
  const { administrator } = (await cli.json(["auth", "enable"])).out;
  const options = { environment: { BALSA_TOKEN: administrator.token } };
  await cli.run(["lease", "grant", "1h"], options);
  const { out } = await cli.run(["lease"], options);
  expect(out).toMatch(/OWNER/);
  expect(out).toMatch(/ -$/m);
  expect(out).toMatch(/ admin$/m);
});
