/** Tests of shell completion. */
import { describe, expect, spyOn, test } from "bun:test";
import { TestCli } from "./command-line";

const ENDPOINTS = [1, 2, 3].map((id) => `http://127.0.0.1:808${id}`);

describe("completion", () => {
  test("offers keys, but none that a shell would expand", async () => {
    const cli = new TestCli();
    for (const key of ["config/a", "config/b", "config/$(touch x)", "config/`x`", "other"]) {
      await cli.run(["set", key, "v"]);
    }
    const offered = await cli.run(["complete", "--", "get", "config/"]);
    expect(offered).toMatchObject({ code: 0, out: "config/a\nconfig/b\n:4\n" });
    expect((await cli.run(["complete", "--", "delete", "o"])).out).toBe("other\n:4\n");
  });

  test("offers node ids, or nothing if no node responds", async () => {
    const cli = new TestCli({ nodes: 3 });
    const ids = (await cli.run(["complete", "--", "dev", "kill", ""])).out;
    expect(ids).toBe("1\n2\n3\n:4\n");
    for (const endpoint of ENDPOINTS) cli.network.script(endpoint, "refused");
    expect((await cli.run(["complete", "--", "get", ""])).out).toBe(":4\n");
  });

  test("offers commands and their options, and files to those that take one", async () => {
    const cli = new TestCli();
    const log = spyOn(console, "log").mockImplementation(() => {});
    try {
      for (const words of [["hist"], ["get", "--rev"]]) {
        await cli.run(["complete", "--", ...words]);
      }
      const offered = log.mock.calls.map(([line]) => `${line}`.replace(/\t.*/, ""));
      expect(offered).toEqual(["history", ":4", "--revision", ":4"]);
    } finally {
      log.mockRestore();
    }
    expect((await cli.run(["complete", "--", "txn", ""])).out).toBe(":0\n");
  });

  test("prints a script that can be loaded twice", async () => {
    const { out } = await new TestCli().run(["completion", "bash"]);
    expect(out).toContain("complete -o default -F __balsa_complete balsa");
    expect(out).not.toContain("readonly");
  });
});
