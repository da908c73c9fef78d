import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CopiedFiles } from "../../store/salvage/copied-files";
import { foldOf, SnapshotRig } from "../../store/snapshots/snapshot-rig";
import { TestCli } from "./command-line";

let folder = "";
const path = (name: string) => join(folder, name);
const salvage = (args, options?) => new TestCli().run(["salvage", ...args], options);
const contents = () =>
  readdirSync(path("data")).map((name) => [name, readFileSync(path(`data/${name}`))]);

beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "balsa-salvage-")));
  const rig = new SnapshotRig();
  rig.open();
  rig.append(10);
  rig.close();
  mkdirSync(path("data"));
  for (const [name, bytes] of CopiedFiles.of(rig.disk).files)
    writeFileSync(path(`data/${name}`), bytes);
});
afterEach(() => rmSync(folder, { recursive: true }));

test("damage fails the check but not the rescue, and no input changes", async () => {
  expect(await salvage([path("data")])).toMatchObject({ code: 0, err: "" });
  const log = path("data/log-00000001-0000000000000001.balsa");
  const bytes = readFileSync(log);
  bytes[bytes.indexOf("v9")] ^= 1;
  writeFileSync(log, bytes);
  const before = contents();
  const { revision, size: keys } = foldOf(8);

  const check = await salvage([path("data"), "--json"]);
  expect(check.code).toBe(1);
  expect(JSON.parse(check.out)).toMatchObject({
    keys,
    revision,
    lost_entries: 2,
    damage: [{ file: log }],
  });
  const rescue = await salvage([path("data"), "--output", path("my backup")]);
  expect(rescue.code).toBe(0);
  expect(rescue.out).toContain(`a backup above revision ${revision}, restore that instead`);
  expect(rescue.out).toContain(`balsa restore '${path("my backup")}'`);
  const verified = await new TestCli().run(["backup", "verify", path("my backup"), "--json"]);
  expect(JSON.parse(verified.out)).toMatchObject({ keys, revision });
  expect(contents()).toEqual(before);
});

test("bad arguments and unusable data create no file", async () => {
  const cases = [
    [[path("typo")], 2, "does not exist"],
    [[path("data/identity.balsa")], 2, "is not a directory"],
    [[path("data"), "--output", "-"], 2, "a local file"],
    [[path("data"), "--output", path("data/identity.balsa"), "--force"], 2, "in a data directory"],
    [[folder, "--output", path("data/backup")], 1, "has no node data"],
  ];
  const before = readdirSync(folder, { recursive: true });
  for (const [args, code, message] of cases) {
    const result = await salvage(args);
    expect([result.code, result.out + result.err]).toEqual([
      code,
      expect.stringContaining(message),
    ]);
  }
  expect(readdirSync(folder, { recursive: true })).toEqual(before);
});

test("shows progress, and leaves no file if it is interrupted while writing", async () => {
  const controller = new AbortController();
  let nowMs = 0;
  const wallMs = () => {
    if (readdirSync(folder).length > 1) controller.abort();
    nowMs += 5000;
    return nowMs;
  };
  const args = [path("data"), "--output", path("backup")];
  const { code, err } = await salvage(args, { signal: controller.signal, wallMs });
  expect(code).not.toBe(0);
  expect(err).toMatch(/read .*log-.*wrote /s);
  expect(readdirSync(folder)).toEqual(["data"]);
});
