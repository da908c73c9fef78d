/** A restore refuses a clock that would repeat fencing tokens. */
import { afterAll, afterEach, expect, setSystemTime, test } from "bun:test";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDirectory } from "../../../src/platform/files";
import { openRestore } from "../../../src/program/recovery/backups";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog } from "../../store/kv/applied-log";
import { snapshotOf } from "../../store/snapshots/snapshot-rig";

const root = mkdtempSync(join(tmpdir(), "balsa-clock-"));
afterAll(() => rmSync(root, { recursive: true }));
afterEach(() => setSystemTime());

const SCHEDULED = "balsa-aa-01-000001-20300301T000000Z-r1-i1.backup";

async function restore({ clock, cluster = "2030-03-01", file = "2030-03-01", name = "b.backup" }) {
  const state = new KvProjection();
  const log = new AppliedLog(state);
  log.timeMs = Date.parse(cluster);
  log.set("key", "value");
  const [dataDirectory, restoreFile] = [join(root, "data"), join(root, name)];
  writeFileSync(restoreFile, snapshotOf(state).bytes);
  utimesSync(restoreFile, new Date(file), new Date(file));
  setSystemTime(new Date(clock));
  const config = { dataDirectory, mustRestore: true, restoreFile };
  await using backup = await openRestore(config, new DataDirectory(dataDirectory), () => {});
  return backup?.path;
}

test.each([
  ["before 2025", { clock: "2024-12-31", cluster: "2020-01-01" }],
  ["behind the backup", { clock: "2030-02-27" }],
  ["behind a copied scheduled one", { clock: "2026-01-01", file: "2026-01-01", name: SCHEDULED }],
])("a clock that is %s is refused", async (_, times) => {
  await expect(restore(times)).rejects.toThrow(new RegExp(`shows ${times.clock}.*set the clock`));
});

test.each([
  ["the clock lags by less than a day", { clock: "2030-02-28T01:00Z" }],
  ["only the cluster time is in the future", { clock: "2026-01-01", file: "2026-01-01" }],
  ["only the file's time is in the future", { clock: "2026-01-01", cluster: "2025-12-01" }],
])("a backup is restored if %s", async (_, times) => {
  expect(await restore(times)).toEndWith("b.backup");
});
