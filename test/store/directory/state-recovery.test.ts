/** Recovers from every combination of intact, corrupt and missing snapshots. */
import { expect, test } from "bun:test";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { replaceFile } from "../../../src/store/directory/data-files";
import { cleanUpSnapshots, recoverState } from "../../../src/store/directory/state-recovery";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { SegmentList } from "../../../src/store/log/segment-list";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { FakeClock } from "../../support/fake-clock";
import { refusal } from "../log/damaged-log";
import { trackOpenFiles } from "../open-files";
import { about, entryAt, foldOf, snapshotOf } from "../snapshots/snapshot-rig";

const LAST_INDEX = 8;
const SNAPSHOTS = [6, 4, 2].map((index) => {
  const kv = foldOf(index);
  const { bytes, info } = snapshotOf(kv);
  return { index, bytes, name: snapshotName(info), hash: kv.stateHash };
});
const STATES = ["intact", "corrupt", "missing"];
const COMBINATIONS = STATES.flatMap((a) => STATES.flatMap((b) => STATES.map((c) => [a, b, c])));

function directoryOf(previousIndex: number, states: readonly string[]) {
  const disk = new SimulatedDisk();
  const files = trackOpenFiles(disk);
  const fileSystem = disk.mount(new FakeClock());
  const list = new SegmentList(fileSystem, []);
  const [firstIndex, count] = [previousIndex + 1, LAST_INDEX - previousIndex];
  const header = { number: 1, firstIndex, count, durableBatch: 0, commitIndex: 0 };
  const entries = Array.from({ length: count }, (_, at) => entryAt(firstIndex + at));
  list.add({ previousBatch: 0, previousIndex, isReset: false }, 0).append({ header, entries }, 0);
  list.close();
  const present = SNAPSHOTS.map((snapshot, at) => ({ ...snapshot, state: states[at] })).filter(
    ({ state }) => state !== "missing",
  );
  for (const { bytes, name, state } of present) {
    replaceFile(fileSystem, name, [state === "intact" ? bytes : bytes.subarray(0, -1)]);
  }
  const recover = () =>
    recoverState(fileSystem, {
      mark: { batch: 1, index: LAST_INDEX },
      clusterId: about.clusterId,
      makeProjection: () => new KvProjection(),
      snapshotsKept: 2,
    });
  return { disk, files, fileSystem, present, recover };
}

test.each([0, 1, 2, 3, 4, 6, 7])(
  "a log that starts after entry %d uses the newest intact snapshot that reaches it",
  (start) => {
    for (const states of COMBINATIONS) {
      const { disk, files, fileSystem, present, recover } = directoryOf(start, states);
      const connected = present.filter(({ index }) => index >= start);
      const chosen = connected.find(({ state }) => state === "intact");
      if (chosen === undefined && start > 0) {
        const names = disk.list();
        const { code, message } = refusal(recover);
        expect(code).toBe(connected.length > 0 ? "snapshot_corrupted" : "log_corrupted");
        expect(present.filter(({ name }) => message.includes(name))).toEqual(connected);
        expect(disk.list()).toEqual(names);
        continue;
      }
      const examined = chosen ? present.slice(0, present.indexOf(chosen) + 2) : present;
      const namesOf = (wanted: string) =>
        examined.filter(({ state }) => state === wanted).map(({ name }) => name);
      const found = recover();
      expect(found.projection.stateHash).toBe(chosen?.hash ?? new KvProjection().stateHash);
      expect(found.log.log.lastIndex).toBe(LAST_INDEX);
      expect(found.published.map(snapshotName)).toEqual(namesOf("intact"));
      expect(found.damages.map(({ name }) => name)).toEqual(namesOf("corrupt"));

      cleanUpSnapshots(fileSystem, found);
      const quarantined = namesOf("corrupt").map((name) => `${name}.damaged`);
      expect(disk.list().slice(1)).toEqual(
        [...namesOf("intact"), ...quarantined.slice(0, 1)].sort(),
      );
      found.log.segments.close();
      expect([files.names(), files.misuses]).toEqual([[], []]);
    }
  },
);
