/** history, compact, and reads at a revision. */
import { describe, expect, test } from "bun:test";
import { TestCli } from "./command-line";

async function filled() {
  const cli = new TestCli();
  for (const args of [
    ["set", "k", "one"],
    ["delete", "k"],
    ["set", "k", "two"],
  ]) {
    expect((await cli.run(args)).code).toBe(0);
  }
  return cli;
}

describe("history and compaction", () => {
  test("history shows the changes of a key, newest first", async () => {
    const cli = await filled();
    const { time } = (await cli.json(["history", "k"])).out.items[0];
    expect(Math.abs(Date.parse(time) - cli.node.cluster.first.wallMs)).toBeLessThan(2000);
    expect((await cli.run(["history", "k"])).out).toBe(
      "REVISION  TIME                  VERSION  VALUE\n" +
        `       3  ${time}        1  "two"\n` +
        `       2  ${time}        -  (deleted)\n` +
        `       1  ${time}        1  "one"\n`,
    );
    const page = await cli.json(["history", "k", "--limit", "1", "--before", "3"]);
    expect(page.out).toMatchObject({ items: [{ type: "delete" }], next_before: 2 });
    const first = await cli.run(["history", "k", "--limit", "1"]);
    expect(first.out).toEndWith('"two"\n--before 3 shows older ones\n');
    expect((await cli.run(["history", "none"])).out).toBe("no history is retained\n");
  });
  test("get and list read a revision until it is compacted", async () => {
    const cli = await filled();
    expect((await cli.run(["get", "k", "--revision", "1"])).out).toBe("one");
    expect((await cli.run(["get", "k", "--revision", "2"])).code).toBe(3);
    expect((await cli.json(["list", "--revision", "2"])).out).toEqual({ items: [] });
    const compacted = await cli.run(["compact", "3"]);
    expect(compacted).toMatchObject({ code: 0, out: "compacted history before revision 3\n" });
    const gone = await cli.json(["get", "k", "--revision", "1"]);
    expect(gone).toMatchObject({ code: 1, err: { code: "compacted", compacted_revision: 3 } });
  });
});
