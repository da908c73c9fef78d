/** Tests the file system on real directories, with real processes. */
import { afterEach, describe, expect, test } from "bun:test";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { StartupError } from "../../src/model/errors";
import { clusterId, diskId, logIndex, nodeId, term } from "../../src/model/types";
import { notLockable } from "../../src/platform/directory-lock";
import { DataDirectory } from "../../src/platform/files";
import { writeFailed } from "../../src/store/directory/data-files";
import { openStore } from "../../src/store/directory/open-store";
import { NoSpaceError } from "../../src/store/ports";
import { founders, makeEntries, tinyLimits } from "../store/store-rig";
import { asPlainUser } from "../support/plain-user";
import { requires } from "../support/requirements";

const directories: string[] = [];

function newDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), "balsa-files-"));
  directories.push(path);
  return path;
}

afterEach(() => {
  for (const path of directories.splice(0)) rmSync(path, { recursive: true });
});

/** Another process that takes the lock, says so, and holds it until it is killed. */
async function lockElsewhere(path: string) {
  const files = join(import.meta.dir, "../../src/platform/files.ts");
  const script = `
    const { DataDirectory } = await import(${JSON.stringify(files)});
    new DataDirectory(${JSON.stringify(path)}).lock();
    console.log("locked");
    setInterval(() => {}, 1000);
  `;
  const child = Bun.spawn([process.execPath, "-e", script], { stdout: "pipe", stderr: "inherit" });
  const { value } = await child.stdout.getReader().read();
  expect(new TextDecoder().decode(value)).toBe("locked\n");
  return child;
}

describe("the directory lock", () => {
  test("excludes a second process, names the holder, and is released by kill -9", async () => {
    const path = newDirectory();
    const child = await lockElsewhere(path);
    const directory = new DataDirectory(path);
    expect(() => directory.lock()).toThrow(StartupError);
    expect(() => directory.lock()).toThrow(`is locked by process ${child.pid}`);
    child.kill("SIGKILL");
    await child.exited;
    directory.lock();
    expect(readFileSync(join(path, "lock"), "utf8")).toBe(`${process.pid}\n`);
    directory.unlock();
  });

  test("excludes a second owner in the same process, until it is released", () => {
    const path = newDirectory();
    const first = new DataDirectory(path);
    first.lock();
    expect(() => new DataDirectory(path).lock()).toThrow(/stop that process/);
    first.unlock();
    const second = new DataDirectory(path);
    second.lock();
    second.unlock();
  });

  test("does not report other flock errors as contention", () => {
    const { EACCES, EIO, ENOLCK, ENOTSUP } = constants.errno;
    const errors = [ENOLCK, ENOTSUP, EACCES, EIO, 4711].map((errno) =>
      notLockable("/a/lock", errno),
    );
    expect(errors.map(({ message }) => /\((.*)\): (\w+ \w+)/.exec(message)?.slice(1))).toEqual([
      ["ENOLCK", "start the"],
      ["ENOTSUP", "its file"],
      ["EACCES", "give the"],
      ["EIO", "check the"],
      ["error 4711", "use another"],
    ]);
    expect(new Set(errors.map(({ code }) => code))).toEqual(new Set(["data_unreadable"]));
  });
});

describe("a data directory", () => {
  test("is created with its parents, and closed to other users", () => {
    const path = join(newDirectory(), "a", "b");
    new DataDirectory(path);
    expect(statSync(path).isDirectory()).toBe(true);
    expect(statSync(path).mode & 0o077).toBe(0);
  });

  test("that is not writable cannot be locked, and stays unlocked", () => {
    const path = newDirectory();
    const directory = new DataDirectory(path);
    directory.lock();
    directory.unlock();
    chmodSync(path, 0o555);
    chmodSync(join(path, "lock"), 0o666);
    expect(() => asPlainUser(() => directory.lock())).toThrow("EACCES");
    chmodSync(path, 0o755);
    directory.lock();
    expect(directory.list()).toEqual(["lock"]);
    directory.unlock();
  });

  test("that other users can enter has files that they cannot read", () => {
    const path = newDirectory();
    new DataDirectory(path).open("a", { create: true }).close();
    expect(statSync(join(path, "a")).mode & 0o077).toBe(0);
  });

  test("that is deleted while a node runs is reported as missing", () => {
    const path = newDirectory();
    const directory = new DataDirectory(path);
    rmSync(path, { recursive: true });
    let fault: unknown = null;
    try {
      directory.open("a", { create: true });
    } catch (error) {
      fault = error;
    }
    mkdirSync(path);
    expect(writeFailed("a", fault).facts.nextStep).toStartWith("restore the data directory");
  });

  test("that is a regular file is rejected with advice", () => {
    const path = join(newDirectory(), "a");
    writeFileSync(path, "");
    const advice = "pass a directory to --data, not a file";
    expect(() => new DataDirectory(path)).toThrow(advice);
    expect(() => new DataDirectory(join(path, "b"))).toThrow(advice);
  });

  test("lists its files sorted, without folders", () => {
    const path = newDirectory();
    const directory = new DataDirectory(path);
    for (const name of ["b", "a", "B"]) directory.open(name, { create: true }).close();
    new DataDirectory(join(path, "folder"));
    expect(directory.list()).toEqual(["B", "a", "b"]);
    expect([directory.exists("a"), directory.exists("c")]).toEqual([true, false]);
    directory.rename("a", "c");
    directory.remove("b");
    directory.syncDirectory();
    expect(directory.list()).toEqual(["B", "c"]);
    expect(directory.describe("c")).toBe(join(path, "c"));
  });

  test("opens an existing file without truncating it, and creates one only on request", () => {
    const directory = new DataDirectory(newDirectory());
    const file = directory.open("a", { create: true });
    file.write(0, Uint8Array.of(1, 2, 3));
    file.close();
    const again = directory.open("a", { create: true });
    expect([...again.read(0, 10)]).toEqual([1, 2, 3]);
    again.close();
    expect(() => directory.open("b", { create: false })).toThrow("ENOENT");
  });
});

describe("a file", () => {
  test("supports positional reads and writes, and both kinds of sync", async () => {
    const directory = new DataDirectory(newDirectory());
    const file = directory.open("a", { create: true });
    file.write(5, Uint8Array.of(9, 8));
    expect(file.size()).toBe(7);
    expect([...file.read(3, 3)]).toEqual([0, 0, 9]);
    expect([...file.read(6, 100)]).toEqual([8]);
    expect([...file.read(50, 100)]).toEqual([]);
    file.dataSync();
    let isLater = false;
    const synced = new Promise<Error | null>((resolve) => {
      file.startDataSync((error) => {
        expect(isLater).toBe(true);
        resolve(error);
      });
    });
    isLater = true;
    expect(await synced).toBe(null);
    file.close();
  });

  const hasFullDevice = requires(existsSync("/dev/full"), "/dev/full missing");
  test.if(hasFullDevice)("distinguishes a full disk from other errors", () => {
    const directory = new DataDirectory("/dev");
    const file = directory.open("full", { create: false });
    expect(() => file.write(0, Uint8Array.of(1))).toThrow(NoSpaceError);
    file.close();
    expect(() => file.write(0, Uint8Array.of(1))).toThrow("EBADF");
  });
});

describe("the log store on a real directory", () => {
  /** Opens the store; `durable` resolves when `lastIndex` is reported. */
  function open(path: string) {
    let reached: (index: number) => void = () => {};
    const options = {
      nodeId: nodeId(1),
      clusterId: clusterId("c"),
      founders,
      generateDiskId: () => diskId("d"),
      onDurable: (index: number) => reached(index),
      onFatal: (error: Error) => expect.unreachable(error.message),
      limits: tinyLimits,
    };
    const opened = openStore(new DataDirectory(path), options);
    const durable = (lastIndex: number) =>
      new Promise<void>((resolve) => {
        reached = (index) => index >= lastIndex && resolve();
      });
    return { ...opened, durable };
  }

  test("recovers the same bytes from many segments", async () => {
    const path = newDirectory();
    const { store, durable } = open(path);
    const entries = makeEntries(1, 60, 500);
    const isDurable = durable(60);
    for (let at = 0; at < entries.length; at += 3) {
      store.append(entries.slice(at, at + 3), { generation: 0, commitIndex: logIndex(0) });
    }
    await isDurable;
    const vote = { term: term(7), votedFor: nodeId(2) };
    await new Promise<void>((done) => store.persistHardState(vote, done));
    await new Promise<void>((done) => store.close(done));
    const again = open(path);
    const read = again.store.read(logIndex(1), logIndex(60), Number.POSITIVE_INFINITY);
    expect(read.map(({ record }) => record)).toEqual(entries.map(({ record }) => record));
    expect(again.recovered.hardState).toEqual(vote);
    expect(Number(again.identity.incarnation)).toBe(2);
    await new Promise<void>((done) => again.store.close(done));
  });
});

describe("removing a file without blocking", () => {
  const openCount = (path: string) =>
    readdirSync("/proc/self/fd").filter((descriptor) => {
      try {
        return readlinkSync(`/proc/self/fd/${descriptor}`).startsWith(path);
      } catch {
        // This was the descriptor of the listing, or it has just been closed.
        return false;
      }
    }).length;

  test.if(requires(process.platform === "linux", "not Linux"))(
    "removes the names at once, and frees the files afterwards",
    async () => {
      const path = realpathSync(newDirectory());
      const directory = new DataDirectory(path);
      for (const name of ["a", "b", "c"]) {
        writeFileSync(join(path, name), name);
        directory.remove(name, { freesLater: true });
      }
      expect(directory.list()).toEqual([]);
      expect(openCount(path)).toBe(3);
      while (openCount(path) > 0) await Bun.sleep(1);
    },
  );

  test("throws for a file that never existed", () => {
    const directory = new DataDirectory(newDirectory());
    expect(() => directory.remove("a", { freesLater: true })).toThrow("ENOENT");
  });
});
