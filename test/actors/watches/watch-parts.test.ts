/** Compares the index of watchers, the index of the history and the messages with models. */
import { expect, test } from "bun:test";
import { HistoryIndex } from "../../../src/actors/watches/history-index";
import { WatchIndex } from "../../../src/actors/watches/watch-index";
import { MessageCache, WatchMessages } from "../../../src/actors/watches/watch-messages";
import { isWithin, spanOfPrefix } from "../../../src/model/txn";
import { seededRandom } from "../../support/seeded-random";

const { below, pick } = seededRandom("watch parts");
const KEYS = ["a", "aa", "ab", "aba", "b", "ba", "c"];
const drawSpan = () =>
  pick([
    { key: pick(KEYS), end: null },
    spanOfPrefix(pick(KEYS)),
    { key: pick(KEYS.slice(0, 4)), end: pick(["bb", "c"]) },
  ]);
const drawSpans = () => Array.from({ length: 1 + below(2) }, drawSpan);

test("the index finds exactly the watchers of a key, at a cost that follows its spans", () => {
  const index = new WatchIndex<number>();
  const model = new Map();
  for (let step = 0; step < 500; step++) {
    const watcher = below(5);
    if (model.has(watcher)) index.remove(watcher, model.get(watcher));
    if (!model.delete(watcher)) index.add(watcher, model.set(watcher, drawSpans()).get(watcher));
    for (const key of KEYS) {
      const found = new Set();
      index.find(key, (one) => found.add(one));
      const expected = [...model].filter(([, spans]) => spans.some((span) => isWithin(key, span)));
      expect(found).toEqual(new Set(expected.map(([one]) => one)));
    }
    const isPrefix = ({ end, key }) => end === spanOfPrefix(key).end;
    const watched = [...model.values()];
    const lengths = new Set(watched.flat().flatMap((one) => (isPrefix(one) ? one.key.length : [])));
    const ranges = watched.filter((spans) => spans.some((one) => one.end && !isPrefix(one)));
    expect(index.lookupCost).toBe(1 + lengths.size + ranges.length);
  }
});

test.each([
  ["short keys", 1000, 0],
  ["keys that are too long to sort", 20, 0],
  ["positions beyond 32 bits", 1000, 2 ** 32 - 200],
])("the index of a moving history agrees with a scan: %s", (_, watchCacheBytes, first) => {
  const keys = new Map();
  const changes = { first, end: first, keyAt: (at) => keys.get(at) ?? expect.unreachable() };
  const index = new HistoryIndex(changes, { watchBlockChanges: 2, watchCacheBytes });
  for (let round = 0; round < 500; round++) {
    for (let added = 1 + below(20); added > 0; added--) {
      keys.set(changes.end++, below(15) === 0 ? pick(KEYS) : pick(["A", "z"]));
    }
    while (keys.size > 400) keys.delete(changes.first++);
    const spans = drawSpans();
    const start = changes.first + below(keys.size);
    const end = start + 1 + below(changes.end - start);
    const matches = [...keys.keys()].filter(
      (at) => at >= start && at < end && spans.some((span) => isWithin(keys.get(at), span)),
    );
    const skip = (workMax) => index.skipUnrelated(spans, start, end, { work: 0 }, workMax);
    expect(skip(5)).toBeWithin(start, (matches[0] ?? end) + 1);
    expect(skip(Infinity)).toBe(matches[0] ?? end);
    expect(index.findMatches(spans, start, end, { work: 0 })).toEqual(matches);
  }
});

/** Each change is its own position and has 10 bytes. */
const tenBytesEach = { byteLengthAt: () => 10, read: (position: number) => position };
const partOf = (positions: number[], fields = {}) => ({
  ...{ revision: 1, positions, wantsPrevious: false, isLast: true },
  ...fields,
});

test.each([
  [5, [1], true],
  [29, [1, 2], true],
  [30, [1, 2, 3], false],
])("a message of at most %d bytes has the changes %j", (bytesMax, changes, more) => {
  const messages = new WatchMessages(tenBytesEach, null, bytesMax);
  const source = expect.objectContaining({ positions: changes, bytes: 10 * changes.length });
  expect(messages.of(partOf([1, 2, 3]))).toEqual({
    kind: "changes",
    revision: 1,
    changes,
    more,
    source,
  });
  expect(messages.bytes).toBe(10 * changes.length);
});

test("watchers share a message only if they get the same part", () => {
  const messages = new WatchMessages(tenBytesEach, null, 100);
  const variants = [{}, { revision: 2 }, { wantsPrevious: true }, { isLast: false }];
  const parts = [[], [1], [1, 2], [1, 3], [2, 3], [1, 2, 4], [1, 3, 4]].flatMap((positions) =>
    variants.map((fields) => partOf(positions, fields)),
  );
  const first = parts.map((part) => messages.of(part));
  expect(new Set([...first, ...parts.map((part) => messages.of(part))]).size).toBe(parts.length);
});

test("the messages of large revisions outlast a turn, up to a size limit and until cleared", () => {
  const messageBytes = 2 * 10 + 2 * 256;
  const large = new MessageCache(2 * messageBytes);
  const inNewTurn = (position: number) =>
    new WatchMessages(tenBytesEach, null, 100).of(partOf([position]), large);
  let previous = null;
  for (let round = 0; round < 2; round++) {
    expect(inNewTurn(3)).not.toBe(previous);
    const [one, two, three] = [1, 2, 3].map(inNewTurn);
    expect([inNewTurn(2) === two, inNewTurn(3) === three]).toEqual([true, true]);
    expect(inNewTurn(1)).not.toBe(one);
    previous = three;
    large.clear();
  }
});
