/** Long transfers report their progress on standard error. */
import { expect, test } from "bun:test";
import { TestCli } from "./command-line";

async function backUpSlowly(msPerChunk: number, ...options: readonly string[]) {
  const cli = new TestCli();
  await cli.run(["set", "key", "value"]);
  let nowMs = 0;
  const onWrite = () => {
    nowMs += msPerChunk;
  };
  return cli.run(["backup", "-", ...options], { onWrite, wallMs: () => nowMs });
}

test("a slow backup shows how much it has downloaded", async () => {
  const { code, err } = await backUpSlowly(2500);
  expect([code, err]).toEqual([0, expect.stringMatching(/^balsa: downloaded \d+ bytes/)]);
});

test("a quick backup and one with --json print nothing", async () => {
  expect(await backUpSlowly(1)).toMatchObject({ code: 0, err: "" });
  expect(await backUpSlowly(2500, "--json")).toMatchObject({ code: 0, err: "" });
});
