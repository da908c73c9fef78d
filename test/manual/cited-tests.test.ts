/** Checks the tests that the manual cites. */
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { readPage } from "../support/markdown";

test("every fault test that is cited for a guarantee exists", () => {
  const cells =
    readPage("docs/internals/testing.md").match(/(?<=^\| \d+ \|.*\| ).*(?= \|$)/gm) ?? [];
  const names = cells.join().match(/(?<=`)[\w-]+(?=`)/g) ?? [];
  expect(names).toContain("leader-kill");
  const exists = (name: string) =>
    existsSync(`${import.meta.dir}/../cluster/faults/${name}.test.ts`);
  expect(names.filter((name) => !exists(name))).toEqual([]);
});
