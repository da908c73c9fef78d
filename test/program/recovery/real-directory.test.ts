/** A start, a salvage and a recovery on real directories: locks, symbolic links and permissions. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDirectory } from "../../../src/platform/files";
import { runRecovery } from "../../../src/program/recovery/run-recovery";
import { runSalvage } from "../../../src/program/recovery/run-salvage";
import { openStore } from "../../../src/store/directory/open-store";
import { SnapshotRig } from "../../store/snapshots/snapshot-rig";
import { tinyLimits } from "../../store/store-rig";
import { asPlainUser } from "../../support/plain-user";

let root: string;
/** The data directory of a stopped node. */
let original: string;
/** Has a symbolic link to each file of `original`. */
let linked: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "balsa-directory-"));
  [original, linked] = [join(root, "original"), join(root, "linked")];
  for (const path of [original, linked]) mkdirSync(path);
  const rig = new SnapshotRig();
  rig.open();
  rig.append(12);
  rig.takeSnapshot();
  rig.append(3);
  rig.close();
  for (const name of rig.disk.list()) {
    const file = rig.disk.file(name);
    writeFileSync(join(original, name), file.read(0, file.size));
    symlinkSync(join(original, name), join(linked, name));
  }
});
afterEach(() => rmSync(root, { recursive: true }));

const salvage = (path: string) => runSalvage([path], () => {});
const start = (path: string) =>
  openStore(new DataDirectory(path), {
    nodeId: 1,
    clusterId: null,
    founders: null,
    limits: tinyLimits,
    onDurable() {},
  });

test("salvage refuses the directory of a running node", async () => {
  const running = new DataDirectory(original);
  running.lock();
  const result = salvage(original).finally(() => running.unlock());
  await expect(result).rejects.toThrow("locked by a running node");
});

test("salvage and a start follow symbolic links", async () => {
  const { keys, revision } = await salvage(original);
  expect(await salvage(linked)).toMatchObject({ damage: [], keys, lostEntries: 0, revision });
  const { recovered, store } = start(linked);
  expect(recovered).toMatchObject({ lostUpTo: null, snapshot: { info: { lastIndex: 12 } } });
  expect(store.lastIndex).toBe(15);
  await new Promise<void>((done) => store.close(done));
});

test.each(["identity", "hard-state", "log", "snapshot"])(
  "salvage and a start name a dangling link to the %s file",
  async (prefix) => {
    const name = readdirSync(original).find((one) => one.startsWith(prefix));
    rmSync(join(original, name));
    const problem = `it is a symbolic link to ${join(original, name)}, which does not exist`;
    expect((await salvage(linked)).damage).toContainEqual({ file: join(linked, name), problem });
    expect(() => start(linked)).toThrow(`${problem}; restore the link's target`);
    // A named node would replace itself after an error that means damage.
    expect(() => start(linked)).toThrow(expect.objectContaining({ code: "data_unreadable" }));
    expect(readdirSync(linked)).toContain(name);
  },
);

test("a start names a dangling link to the lock file or to the whole directory", () => {
  const link = join(linked, "lock");
  symlinkSync(join(root, "unmounted", "target"), link);
  for (const path of [linked, link]) expect(() => start(path)).toThrow("is a symbolic link to");
});

test("a link counts as deleted only if it loses its target while the node runs", () => {
  symlinkSync(join(root, "absent"), join(linked, "unrelated"));
  symlinkSync(original, join(linked, "folder"));
  const directory = new DataDirectory(linked);
  directory.lock();
  expect(directory.list()).not.toContain("folder");
  rmSync(join(original, "identity.balsa"));
  expect(directory.listDeleted()).toEqual(["identity.balsa"]);
  directory.remove("identity.balsa");
  expect(directory.list()).not.toContain("identity.balsa");
  directory.unlock();
});

test("a recovery does not mistake a forbidden directory for an empty one", async () => {
  chmodSync(root, 0o755);
  chmodSync(original, 0);
  const result = asPlainUser(() => runRecovery({ dataDirectory: original, isConfirmed: false }));
  chmodSync(original, 0o700);
  await expect(result).rejects.toThrow("read and write permission");
});
