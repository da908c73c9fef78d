/** Data files that are deleted from a real directory while it is in use. */
import { afterEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DeletedFiles } from "../../src/observe/deleted-files";
import { DataDirectory } from "../../src/platform/files";
import { FakeClock } from "../support/fake-clock";

let cleanUp = () => {};
afterEach(() => cleanUp());

function watched() {
  const path = mkdtempSync(join(tmpdir(), "balsa-deleted-"));
  for (const name of ["identity.balsa", "removed-log-1.balsa", "damage-1"]) {
    writeFileSync(join(path, name), "");
  }
  const files = new DataDirectory(path);
  files.lock();
  files.open("log-1.balsa", { create: true }).close();
  const clock = new FakeClock();
  const logged: string[] = [];
  const deleted = new DeletedFiles(files, clock, (level, text) => logged.push(`${level} ${text}`));
  deleted.start();
  cleanUp = () => {
    files.unlock();
    rmSync(path, { recursive: true, force: true });
  };
  const count = () => {
    clock.advance(5000);
    return deleted.metric().samples[0]?.value;
  };
  const remove = (name: string) => rmSync(join(path, name), { recursive: true });
  return { count, deleted, files, logged, remove };
}

test("reports a deleted log segment in why, in the metric, and once in the log", () => {
  const { count, deleted, logged, remove } = watched();
  remove("log-1.balsa");
  expect(count()).toBe(1);
  expect(deleted.explain()).toMatchObject([{ about: "files", ok: false }]);
  expect(logged).toEqual([expect.stringMatching(/^error .*\(log-1\.balsa\).*balsa backup/)]);
});

test("reports the deletion of the whole directory", () => {
  const { count, remove } = watched();
  remove(".");
  expect(count()).toBe(2);
});

test("ignores the node's own changes, and files that an operator may delete", () => {
  const { count, deleted, files, remove } = watched();
  files.rename("log-1.balsa", "log-2.balsa");
  expect(count()).toBe(0);
  files.remove("log-2.balsa");
  remove("removed-log-1.balsa");
  remove("damage-1");
  expect(count()).toBe(0);
  expect(deleted.explain()).toEqual([]);
});

test("the node survives discarding a deleted file, which ends the report", () => {
  const { count, files, remove } = watched();
  files.rename("log-1.balsa", "log-2.balsa");
  remove("log-2.balsa");
  expect(count()).toBe(1);
  files.remove("log-2.balsa");
  expect(count()).toBe(0);
  expect(() => files.remove("log-2.balsa")).toThrow("ENOENT");
});
