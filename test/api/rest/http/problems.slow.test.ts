/** The slow cases of `problems.test.ts`. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";

describe("a failed assertion in a request exits the process and logs its location", () => {
  for (const place of ["read", "write", "metrics", "backup"]) {
    test(place, async () => {
      const program = join(import.meta.dir, "failing-api.ts");
      const child = Bun.spawn([process.execPath, program, place], { stderr: "pipe" });
      const stderrText = await new Response(child.stderr).text();
      expect(stderrText).toStartWith(`balsa: assertion_failed: reached ${place}, at `);
      expect(await child.exited).toBe(1);
    });
  }
});
