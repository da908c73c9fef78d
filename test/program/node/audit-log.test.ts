import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AuditLog } from "../../../src/program/node/audit-log";
import { WAITING_BYTES_MAX } from "../../../src/program/process/log-stream";
import { until } from "../../support/until";

const folder = mkdtempSync(join(tmpdir(), "balsa-audit-"));
afterAll(() => rmSync(folder, { recursive: true }));

const LONG_KEY = "k".repeat(WAITING_BYTES_MAX / 4);
const actionsIn = (text: string) => text.match(/(?<="action":")\w+/g) ?? [];

test("keeps every line of a burst that exceeds the buffer", async () => {
  const path = join(folder, "file");
  const log = new AuditLog(path, 1);
  const actions = Array.from({ length: 12 }, (_, at) => `a${at}`);
  for (const action of actions) log.record({ action, of: [LONG_KEY] });
  await until(() => readFileSync(path, "utf8").includes("a11"));
  expect(actionsIn(readFileSync(path, "utf8"))).toEqual(actions);
});
