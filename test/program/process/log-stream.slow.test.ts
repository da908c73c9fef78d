/** The slow cases of `log-stream.test.ts`. */
import { afterAll, expect, test } from "bun:test";
import { constants, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";

const folder = mkdtempSync(join(tmpdir(), "balsa-log-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** A pipe with both ends in this process. */
function openPipe(name: string) {
  const path = join(folder, name);
  Bun.spawnSync(["mkfifo", path]);
  const { O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;
  const reader = openSync(path, O_RDONLY | O_NONBLOCK);
  return { reader, writer: openSync(path, O_WRONLY | O_NONBLOCK) };
}

test("does not block when the pipe's reader stalls", async () => {
  openPipe("still");
  // Runs in a separate process, which can be killed if it blocks.
  const program =
    'import { AuditLog } from "./src/program/node/audit-log";' +
    'const log = new AuditLog(process.env.PIPE, 1); log.record({ of: ["z".repeat(200_000)] });' +
    'await log.flush(); console.log("goes on"); process.exit(0)';
  const child = Bun.spawn([process.execPath, "-e", program], {
    cwd: projectRoot,
    env: { ...process.env, PIPE: join(folder, "still") },
    stdout: "pipe",
    timeout: EVENT_MS_MAX,
  });
  expect(await child.stdout.text()).toBe("goes on\n");
});
