/** When a node whose clients watch asks the leader what is committed. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { CommitNews } from "../../../src/actors/watches/commit-news";
import { timedOut } from "../../../src/model/errors";
import { StillClock } from "../../still-clock";

function awaiting() {
  const clock = new StillClock();
  clock.advance(1000);
  const applier = { appliedIndex: 0 };
  const asked = [];
  const news = new CommitNews({
    applier,
    clock,
    limits: { ...defaultLimits, commitNewsMs: 1 },
    reads: { submit: ({ settle }) => asked.push({ atMs: clock.nowMs() - 1000, settle }) },
  });
  return { applier, asked, clock, news, times: () => asked.map(({ atMs }) => atMs) };
}

test("asks at once about a lone entry, and soon about others that come now and then", () => {
  const { applier, asked, clock, news, times } = awaiting();
  news.onDurable(1);
  expect(times()).toEqual([0]);
  applier.appliedIndex = 1;
  asked[0].settle(1);
  clock.advance(20);
  news.onDurable(2);
  clock.advance(5);
  expect(times()).toEqual([0, 21]);
});

test("asks about entries that come all the time once they stop: until then each tells", () => {
  const { applier, asked, clock, news, times } = awaiting();
  news.onDurable(1);
  applier.appliedIndex = 1;
  asked[0].settle(1);
  for (let index = 2; index <= 100; index++) {
    clock.advance(3);
    news.onDurable(index);
    applier.appliedIndex = index - 1;
  }
  expect(times()).toEqual([0]);
  clock.advance(20);
  expect(times()).toEqual([0, 3 * 99 + 10]);
});

test("asks later where many write, because their next entries tell it", () => {
  const { applier, asked, clock, news, times } = awaiting();
  news.onDurable(1);
  applier.appliedIndex = 1;
  asked[0].settle(1);
  for (let index = 11; index <= 101; index += 10) {
    clock.advance(20);
    news.onDurable(index);
    applier.appliedIndex = index - 10;
  }
  expect(times()).toEqual([0]);
  clock.advance(50);
  expect(times()).toEqual([0, 20 * 10 + 40]);
});

test("asks about nothing that was applied meanwhile", () => {
  const { applier, clock, news, times } = awaiting();
  applier.appliedIndex = 1;
  news.onDurable(1);
  news.onDurable(2);
  applier.appliedIndex = 2;
  clock.advance(100);
  expect(times()).toEqual([]);
});

test("asks less and less often, until a heartbeat tells as much", () => {
  const { asked, clock, news, times } = awaiting();
  news.onDurable(1);
  for (let count = 0; count < asked.length; count++) {
    asked[count].settle(0);
    while (asked.length === count + 1 && clock.pending > 0) clock.advance(1);
  }
  expect(times()).toEqual([0, 2, 4, 8, 16, 32, 64]);
});

test("asks about a later entry when an answer has failed", () => {
  const { asked, clock, news, times } = awaiting();
  news.onDurable(1);
  asked[0].settle(timedOut("late", null));
  clock.advance(20);
  expect(times()).toEqual([0]);
  news.onDurable(2);
  clock.advance(10);
  expect(times()).toEqual([0, 21]);
});
