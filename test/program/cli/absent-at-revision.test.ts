/** `get --revision` for a key that did not exist at that revision. */
import { expect, test } from "bun:test";
import { TestCli } from "./command-line";

test("get names the revision at which a key is absent", async () => {
  const cli = new TestCli();
  await cli.run(["set", "first", "1"]);
  await cli.run(["set", "second", "2"]);
  const get = ["get", "second", "--revision", "1"];
  const err = 'balsa: there is no key "second" at revision 1';
  expect(await cli.run(get)).toMatchObject({ code: 3, out: "", err });
  expect((await cli.run([...get, "--stale"])).err).toEndWith(err);
  expect(JSON.parse((await cli.run([...get, "--json"])).err)).toEqual({
    code: "key_not_found",
    detail: 'there is no key "second"',
  });
});
