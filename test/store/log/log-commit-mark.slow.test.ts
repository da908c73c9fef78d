/** The slow cases of `log-commit-mark.test.ts`. */
import { expect, test } from "bun:test";
import { type LogEntry, logIndex } from "../../../src/model/types";
import { randomFrom, type SeededRandom } from "../../support/seeded-random";
import { makeEntries, StoreRig } from "../store-rig";
import { largeSegments } from "./damaged-log";

const recordsOf = (entries: readonly LogEntry[]) => entries.map(({ record }) => record.slice());

const SEEDS = 200;
const LIVES = 6;
const LENGTH = 60;

/** A committed and a never-committed entry for each index. */
interface World extends SeededRandom {
  readonly rig: StoreRig;
  readonly committed: readonly LogEntry[];
}

const isRecordOf = (record: Uint8Array, entry: LogEntry | undefined) =>
  entry !== undefined && Buffer.compare(record, entry.record) === 0;

/** Runs one process that follows current and stale leaders until the power fails. */
function follow({ rig, committed, below, pick }: World): void {
  const opened = rig.open({ onDurable: () => {} });
  const { recovered, store } = opened;
  const records = rig.records(opened);
  let { commitIndex } = recovered;
  expect(records.slice(0, commitIndex)).toEqual(recordsOf(committed.slice(0, commitIndex)));
  let matched = records.findIndex((record, at) => !isRecordOf(record, committed[at]));
  if (matched === -1) matched = records.length;
  let generation = 0;
  const append = (entries: readonly LogEntry[]) => {
    if ((entries[0]?.index ?? 0) <= store.lastIndex) generation++;
    store.append(entries, { generation, commitIndex });
  };
  const works = [
    () => {
      const entries = committed.slice(matched, matched + 1 + below(4));
      if (entries.length === 0) return;
      matched += entries.length;
      commitIndex = logIndex(Math.max(commitIndex, below(matched + 1)));
      append(entries);
    },
    () => {
      const first = commitIndex + 1 + below(store.lastIndex + 1 - commitIndex);
      matched = Math.min(matched, first - 1);
      append(makeEntries(first, 1 + below(3), below(700)));
    },
    () => rig.clock.fireNext(),
    () => store.rewriteDurableMark(),
  ];
  for (let work = 0; work < 12; work++) pick(works)();
}

test(`only committed entries are recovered as committed in ${SEEDS} random histories`, () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = randomFrom(seed);
    const committed = Array.from({ length: LENGTH }, (_, at) =>
      makeEntries(at + 1, 1, random.below(900)),
    ).flat();
    const rig = new StoreRig({ ...largeSegments, segmentBytesMax: 2048 * (1 + random.below(4)) });
    rig.isDamaged = true;
    try {
      for (let life = 0; life < LIVES; life++) {
        follow({ ...random, rig, committed });
        rig.disk.crash(random.random);
      }
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
});
