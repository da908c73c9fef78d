/** The slow cases of `audit-log.test.ts`. */
import { afterAll, expect, test } from "bun:test";
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AuditLog } from "../../../src/program/node/audit-log";
import { WAITING_BYTES_MAX } from "../../../src/program/process/log-stream";
import { until } from "../../support/until";

const folder = mkdtempSync(join(tmpdir(), "balsa-audit-"));
afterAll(() => rmSync(folder, { recursive: true }));

const LONG_KEY = "k".repeat(WAITING_BYTES_MAX / 4);
const actionsIn = (text: string) => text.match(/(?<="action":")\w+/g) ?? [];

test.concurrent("drops lines beyond the buffer during a stalled write, and resumes", async () => {
  const path = join(folder, "pipe");
  await Bun.$`mkfifo ${path}`;
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const log = new AuditLog(path, 1);
  log.record({ action: "stalled", of: [LONG_KEY] });
  await Bun.sleep(1_100);
  for (let at = 0; at < 8; at++) log.record({ action: `a${at}`, of: [LONG_KEY] });
  let text = "";
  const hasRead = (action: string) => {
    const buffer = Buffer.alloc(WAITING_BYTES_MAX);
    try {
      text += buffer.toString("utf8", 0, readSync(reader, buffer));
    } catch {
      // The pipe is empty.
    }
    return actionsIn(text).includes(action);
  };
  await until(() => hasRead("a3"));
  log.record({ action: "resumed", of: [] });
  await until(() => hasRead("resumed"));
  closeSync(reader);
  expect(actionsIn(text)).toEqual(["stalled", "a0", "a1", "a2", "a3", "resumed"]);
});

test.concurrent("a flush waits for a write until it counts as stalled", async () => {
  const path = join(folder, "unread");
  await Bun.$`mkfifo ${path}`;
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const log = new AuditLog(path, 1);
  const startedMs = performance.now();
  log.record({ action: "slow", of: [LONG_KEY] });
  await log.flush();
  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(1_000);
  closeSync(reader);
});
