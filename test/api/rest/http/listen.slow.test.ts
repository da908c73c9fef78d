/** The slow cases of `listen.test.ts`. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { runProgram } from "../../../support/run-program";

/** A backup's memory is freed whenever its client disconnects. */
describe("a backup releases its copy of the state", () => {
  test("when encoding fails", async () => {
    const program = join(import.meta.dir, "failing-backup.ts");
    const { stderr, stdout } = await runProgram([process.execPath, program]);
    expect(stderr).toContain("the encoder failed");
    expect(JSON.parse(stdout)).toEqual({ download: "rejected", pinnedCopies: 0 });
  });
});
