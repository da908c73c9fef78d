/** Named founders restore one backup, and never replace a cluster whose entries they have lost. */
import { expect, test } from "bun:test";
import { deletedLog } from "../../checker/mutants/founding";
import { playScript } from "../../checker/mutants/script";
import { playRestoring } from "../../checker/restoring";

test.each(["1", "2", "3", "4", "5", "6"])("founders agree on one backup with seed %s", (seed) => {
  expect(() => playRestoring(seed)).not.toThrow();
});

test("a founder whose log was deleted does not found a cluster with empty nodes", () => {
  expect(() => playScript(deletedLog, "1", {})).not.toThrow();
});
