/** Random accounts, connections, sizes and paused readers on the queues for memory. */
import { expect, test } from "bun:test";
import { STALL_MS } from "../../../src/actors/admission/budget";
import { LARGE_BUDGETS_MAX, LargeTransfers } from "../../../src/actors/admission/large-transfers";
import {
  MEDIUM_BUDGETS_MAX,
  MediumTransfers,
} from "../../../src/actors/admission/medium-transfers";
import { OWN_STALL_MS, STALL_CHECK_MS } from "../../../src/actors/admission/memory-queue";
import { defaultAdmissionLimits } from "../../../src/actors/admission/wait-list";
import { Deadlines } from "../../../src/actors/runtime/deadlines";
import { RequestError } from "../../../src/model/errors";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { FakeClock } from "../../support/fake-clock";

const KiB = 1024;
const CAPACITY = 4096 * KiB;
const READ_MS = 20;
const SEEDS = Array.from({ length: 12 }, (_, at) => at + 1);

const MEDIUM = { Queue: MediumTransfers, least: 2 * KiB, most: 64 * KiB, burst: 300 };
const LARGE = { Queue: LargeTransfers, least: 64 * KiB, most: 1024 * KiB, burst: 20 };

/**
 * Up to four paused connections request bursts, and others read one response after another. Returns
 * the peak of the memory, and the longest wait of a reader.
 */
function play(seed: number, { Queue, burst, least, most }, sharesAccounts: boolean) {
  const random = new Seeded(`${seed}`);
  const clock = new FakeClock();
  const limits = { ...defaultAdmissionLimits, largeBytesMax: CAPACITY };
  const parts = { clock, deadlines: new Deadlines(clock), limits };
  const queue = new Queue({ ...parts, budget: "large_responses", outcome: null });
  const result = { peakBytes: 0, waitMs: 0, reads: 0 };
  const request = (requester, onGranted) => {
    const bytes = random.whole(least, most);
    const admit = (release) => {
      result.peakBytes = Math.max(result.peakBytes, queue.memory.used);
      onGranted(release);
    };
    queue.acquire(
      { expected: bytes, measure: () => bytes },
      clock.nowMs() + 60_000,
      admit,
      requester,
    );
  };
  const accounts = Array.from({ length: random.whole(1, 3) }, (_, at) => at + 1);
  for (let paused = random.whole(1, 4); paused > 0; paused--) {
    const requester = { holder: random.pick(accounts), address: `paused-${paused}` };
    const stall = (release) => release.awaitClient?.(() => {});
    clock.setTimeout(
      () => {
        for (let count = random.whole(1, burst); count > 0; count--) request(requester, stall);
      },
      random.whole(0, 2_000),
    );
  }
  const waitingSinceMs = new Map();
  for (let reader = random.whole(1, 3); reader > 0; reader--) {
    const holder = sharesAccounts ? random.pick(accounts) : 10 + reader;
    const requester = { holder, address: `reader-${reader}` };
    const read = () => {
      waitingSinceMs.set(reader, clock.nowMs());
      request(requester, (release) => {
        expect(release).not.toBeInstanceOf(RequestError);
        result.waitMs = Math.max(result.waitMs, clock.nowMs() - waitingSinceMs.get(reader));
        result.reads++;
        waitingSinceMs.delete(reader);
        clock.setTimeout(release, READ_MS);
        clock.setTimeout(read, random.whole(READ_MS, 500));
      });
    };
    read();
  }
  clock.advance(25_000);
  const pending = [...waitingSinceMs.values()].map((sinceMs) => clock.nowMs() - sinceMs);
  expect(result.reads).toBeGreaterThan(1);
  return { ...result, waitMs: Math.max(result.waitMs, ...pending) };
}

test.each(SEEDS)("a medium response never waits for a paused reader: seed %d", (seed) => {
  const { peakBytes, waitMs } = play(seed, MEDIUM, true);
  expect(peakBytes).toBeLessThanOrEqual(MEDIUM_BUDGETS_MAX * CAPACITY + MEDIUM.most);
  expect(waitMs).toBeLessThanOrEqual(READ_MS);
});

test.each(SEEDS)("a large response waits only until a paused one has stalled: seed %d", (seed) => {
  for (const [sharesAccounts, stallMs] of [
    [false, STALL_MS],
    [true, OWN_STALL_MS],
  ]) {
    const { peakBytes, waitMs } = play(seed, LARGE, sharesAccounts);
    expect(peakBytes).toBeLessThanOrEqual(LARGE_BUDGETS_MAX * CAPACITY + 2 * LARGE.most);
    expect(waitMs).toBeLessThanOrEqual(stallMs + 2 * STALL_CHECK_MS);
  }
});
