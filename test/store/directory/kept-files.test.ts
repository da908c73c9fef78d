/** Files that are not proven redundant are renamed, and stay until the disk is full. */
import { describe, expect, test } from "bun:test";
import { replaceFile } from "../../../src/store/directory/data-files";
import { findKeptSets, freeKeptSet, keepFile } from "../../../src/store/directory/kept-files";
import { setAside } from "../../../src/store/directory/set-aside";
import { randomFrom } from "../../support/seeded-random";
import { CopiedFiles } from "../salvage/copied-files";
import { SnapshotRig } from "../snapshots/snapshot-rig";

class Rig extends SnapshotRig {
  get files() {
    return this.disk.mount(this.clock);
  }

  put(name: string, bytes = new Uint8Array(1)): void {
    replaceFile(this.files, name, [bytes]);
  }

  named(prefix: string): string[] {
    return this.disk.list().filter((name) => name.startsWith(prefix));
  }

  /** Runs a node that appends, does `last`, and stops. */
  run(last = () => {}): void {
    this.open();
    this.append(3);
    last();
    this.close();
  }
}

test("a kept file overwrites no other", () => {
  const rig = new Rig();
  for (const _ of [1, 2]) {
    rig.put("log");
    keepFile(rig.files, "log", "kept-replaced-1-");
  }
  expect(rig.disk.list()).toHaveLength(2);
});

describe("a full disk", () => {
  test("deletes one set at a time, and those from before a rejoin last", () => {
    const rig = new Rig();
    const sets = ["replaced-9", "replaced-10", "damaged-3", "diverged-2", "removed-1"].map(
      (set) => `kept-${set}-`,
    );
    const others = ["original-log", "removed-log"];
    for (const name of [...others, ...sets.flatMap((set) => [`${set}a`, `${set}b`])]) rig.put(name);
    expect([...sets, null].map(() => freeKeptSet(rig.files))).toEqual([...sets, null]);
    expect(rig.disk.list()).toEqual(others);
  });

  test.each([
    [
      1,
      ["kept-damaged-1-*"],
      ["kept-diverged-1-a", "kept-replaced-2-a", "kept-replaced-2-log.kept"],
    ],
    [9, ["kept-damaged-1-*", "kept-diverged-1-*", "log"], ["kept-replaced-2-a"]],
  ])("that refuses %i renames deletes other sets first, and reports it", (times, deleted, left) => {
    const rig = new Rig();
    for (const name of ["kept-damaged-1-a", "kept-diverged-1-a", "kept-replaced-2-a", "log"])
      rig.put(name);
    let refusals = 0;
    rig.disk.onOperation = ({ kind }) =>
      kind === "rename" && refusals++ < times ? { kind: "noSpace", bytesTaken: 0 } : null;
    const reported = [];
    const { files } = rig;
    files.onKeptDeleted = (pattern) => reported.push(pattern);
    keepFile(files, "log", "kept-replaced-2-");
    expect([reported, rig.disk.list()]).toEqual([deleted, left]);
  });

  test("takes only the sets that a write needs, and leaves the reserve", () => {
    const rig = new Rig();
    rig.open();
    for (const set of ["replaced", "removed"]) rig.put(`kept-${set}-1-log`, new Uint8Array(1e5));
    rig.disk.capacityBytes = rig.disk.usedBytes;
    rig.append(3);
    expect(rig.named("kept-")).toEqual(["kept-removed-1-log"]);
    expect(rig.opened.store.hasFreeSpace).toBe(true);
  });

  test("does not keep a new identity from starting, or from getting its reserve", () => {
    for (const roomBytes of [0, 9000]) {
      const rig = new Rig();
      rig.put("kept-removed-1-log", new Uint8Array(1e6));
      rig.disk.capacityBytes = rig.disk.usedBytes + roomBytes;
      expect(rig.open().store.hasFreeSpace).toBe(true);
    }
  });
});

describe("a rejoin", () => {
  function rejoinAfter(rig: Rig): void {
    rig.run();
    setAside(rig.files);
  }

  test("moves each earlier identity's files to a set of their own", () => {
    const rig = new Rig();
    for (const _ of [1, 2, 3]) rejoinAfter(rig);
    const names = rig.named("removed-").map((name) => name.replace("removed-", ""));
    expect(rig.named("kept-")).toEqual(
      [1, 2].flatMap((number) => names.map((name) => `kept-removed-${number}-${name}.kept`)),
    );
  });

  test("leaves other unused files alone, and gives no kept file the suffix of a data file", () => {
    const rig = new Rig();
    rig.put("original-log.balsa");
    for (const _ of [1, 2]) rejoinAfter(rig);
    expect(rig.named("original-")).toEqual(["original-log.balsa"]);
    expect(rig.named("kept-").map((name) => name.endsWith(".balsa"))).toEqual([
      false,
      false,
      false,
    ]);
  });

  test("does not split a set if the power fails", () => {
    for (let step = 0; step < 8; step++) {
      const rig = new Rig();
      rejoinAfter(rig);
      const expected = rig.named("removed-").map((name) => name.replace("-", "-1-"));
      rig.run();
      let remaining = step;
      rig.disk.onOperation = () => (remaining-- === 0 ? { kind: "crash" } : null);
      expect(() => setAside(rig.files)).toThrow();
      rig.disk.crash(randomFrom(step).random);
      setAside(rig.files);
      expect(rig.named("kept-")).toEqual(expected.map((name) => `kept-${name}.kept`));
    }
  });
});

describe("a later divergence", () => {
  const source = { term: 1, startId: 7 };

  /** Copies from each source after a divergence, and returns the sets that are left. */
  function divergeAndCopy(sources, rig = new Rig()) {
    const markCorrupt = () => rig.opened.snapshots.markCorrupt({ upTo: 3, reason: "a test" });
    rig.run(markCorrupt);
    for (const one of sources) {
      rig.run(() => {
        rig.opened.snapshots.recordCopySource(one);
        markCorrupt();
      });
    }
    return findKeptSets(rig.files, "diverged");
  }

  test("deletes no set but those that the same leader has supplied", () => {
    expect(divergeAndCopy([source, source, source])).toEqual(["kept-diverged-1-"]);
  });

  test.each([{ term: 2 }, { startId: 8 }])("keeps its set if the leader has %p", (change) => {
    expect(divergeAndCopy([source, { ...source, ...change }])).toHaveLength(2);
  });

  test("keeps a set that also has files of an earlier identity", () => {
    const rig = new Rig();
    rig.put("kept-diverged-2-log");
    expect(divergeAndCopy([source, source], rig)).toHaveLength(2);
  });
});

describe("a start", () => {
  /** Returns a stopped node whose log is one segment with the number 2, and that segment. */
  function afterReset() {
    const rig = new Rig();
    rig.run(() => {
      rig.takeSnapshot();
      rig.opened.store.reset({ index: 3, term: 1 });
      rig.append(2);
    });
    const [name] = rig.named("log-");
    const damaged = CopiedFiles.of(rig.disk).files.get(name).slice().fill(0, 0, 20);
    return { damaged, name, rig };
  }

  test("refuses a later segment with a damaged header, which would replace the log", () => {
    const { damaged, rig } = afterReset();
    rig.put("log-00000009-0000000000000002.balsa", damaged);
    const before = rig.disk.list();
    expect(() => rig.open()).toThrow(expect.objectContaining({ code: "log_corrupted" }));
    expect(rig.disk.list()).toEqual(before);
  });

  test("sets an earlier segment with a damaged header aside", () => {
    const { damaged, rig } = afterReset();
    rig.put("log-00000001-0000000000000001.balsa", damaged);
    expect(rig.open().store.lastIndex).toBe(5);
    expect(rig.named("original-log-")).toHaveLength(1);
  });

  test("keeps a last segment with a damaged header if it has entries", () => {
    const { damaged, rig } = afterReset();
    rig.put("log-00000003-0000000000000004.balsa", damaged);
    expect(rig.open().store.lastIndex).toBe(5);
    expect(rig.named("kept-replaced-3-log-00000003-")).toHaveLength(1);
  });

  test("keeps a damaged snapshot that the log does not reach", () => {
    const rig = new Rig();
    rig.run();
    rig.put("snapshot-0000000000000009-0000000000000001.balsa");
    rig.open();
    expect(rig.named("kept-damaged-9-snapshot-")).toHaveLength(1);
  });
});
