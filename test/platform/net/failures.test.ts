import { expect, test } from "bun:test";
import { join } from "node:path";

const places = [
  "accept",
  "accepted data",
  "accepted drain",
  "accepted close",
  "dialled open",
  "dialled data",
  "dialled drain",
  "refused dial",
  "timer",
  "deferred callback",
  "promise",
];

for (const place of places) {
  test(`a failed assertion in a socket callback terminates the process: ${place}`, async () => {
    const program = join(import.meta.dir, "failing-process.ts");
    const child = Bun.spawn([process.execPath, program, place], { stderr: "pipe" });
    const stderr = await new Response(child.stderr).text();
    expect(stderr).toStartWith(`balsa: assertion_failed: reached ${place}, at `);
    expect(await child.exited).toBe(1);
  });
}
