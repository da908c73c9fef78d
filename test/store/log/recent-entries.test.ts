/** Tests which reads are served from the entry cache and which from disk. */
import { describe, expect, test } from "bun:test";
import { indexPlus, logIndex, term } from "../../../src/model/types";
import { BufferingLog } from "../../../src/store/log/buffering-log";
import { entriesFrom } from "../../machines/raft/raft-fixtures";

const options = { generation: 0, commitIndex: logIndex(0) };

/** Wraps a stub log of 100 entries that records its reads. */
function recent(recentBytesMax = 1_000_000) {
  const reads: string[] = [];
  const written = {
    lastIndex: logIndex(100),
    append: () => {},
    reset: () => {},
    read: (first: number, last: number) => {
      reads.push(`${first}…${last}`);
      return [];
    },
  };
  const log = new BufferingLog(written, { recentBytesMax });
  const append = (entries: ReturnType<typeof entriesFrom>) => log.append(entries, options);
  const read = (first: number, last: number) =>
    log
      .read(logIndex(first), logIndex(last), Number.POSITIVE_INFINITY)
      .map((entry) => [entry.index, entry.term] as readonly number[]);
  return { append, log, read, reads };
}

describe("the entry cache", () => {
  test("returns entries from several batches", () => {
    const { append, read, reads } = recent();
    append(entriesFrom(5, 1, 1));
    append(entriesFrom(7, 1));
    expect(read(6, 7)).toEqual([
      [6, 1],
      [7, 1],
    ]);
    expect(reads).toEqual([]);
  });

  test("falls back to the disk for older entries", () => {
    const { append, read, reads } = recent();
    read(1, 2);
    append(entriesFrom(5, 1, 1));
    read(2, 3);
    read(4, 6);
    expect(reads).toEqual(["1…2", "2…3", "4…4"]);
  });

  test("drops replaced entries and keeps earlier ones", () => {
    const { append, read, reads } = recent();
    append(entriesFrom(5, 1, 1, 1));
    append(entriesFrom(6, 2));
    expect(read(5, 6)).toEqual([
      [5, 1],
      [6, 2],
    ]);
    append(entriesFrom(4, 3, 3));
    expect(read(4, 5)).toEqual([
      [4, 3],
      [5, 3],
    ]);
    expect(reads).toEqual([]);
  });

  test("is cleared when the log is reset to a snapshot", () => {
    const { append, log, read, reads } = recent();
    append(entriesFrom(5, 1));
    log.reset({ index: logIndex(5), term: term(1) });
    append(entriesFrom(6, 2));
    read(5, 5);
    expect(reads).toEqual(["5…5"]);
  });

  test("uses a bounded amount of memory", () => {
    const [entry] = entriesFrom(1, 1);
    const { append, read, reads } = recent(10 * (entry?.record.length ?? 0));
    for (let at = 0; at < 100; at++) append(entriesFrom(indexPlus(logIndex(1), at), 1));
    expect(read(100, 100)).toEqual([[100, 1]]);
    read(80, 80);
    expect(reads).toEqual(["80…80"]);
  });
});
