import { describe, expect, test } from "bun:test";
import { STALL_MS } from "../../../src/actors/admission/budget";
import { LargeTransfers } from "../../../src/actors/admission/large-transfers";
import { OWN_STALL_MS } from "../../../src/actors/admission/memory-queue";
import { SlotQueue } from "../../../src/actors/admission/slot-queue";
import { defaultAdmissionLimits } from "../../../src/actors/admission/wait-list";
import { Deadlines } from "../../../src/actors/runtime/deadlines";
import { turnsOf } from "../../../src/base/turns";
import { overloaded, RequestError } from "../../../src/model/errors";
import { NO_ACCOUNT } from "../../../src/model/types";
import { FakeClock } from "../../support/fake-clock";

const MIB = 2 ** 20;

/** A queue for slots, and one with a budget of 2 MiB. An admitted request keeps what it gets. */
function admitting(free, limits = {}, budget = "large_requests") {
  const clock = new FakeClock();
  const slots = { free, holders: [{ holder: "hog", amount: 10 }] };
  const parts = {
    clock,
    deadlines: new Deadlines(clock),
    limits: { ...defaultAdmissionLimits, largeBytesMax: 2 * MIB, ...limits },
  };
  const admission = new SlotQueue({
    ...parts,
    freeSlots: () => slots.free,
    slotHolders: () => slots.holders,
    noSlot: overloaded("no slot"),
  });
  const large = new LargeTransfers({ ...parts, budget, outcome: null });
  const admitted = [];
  const rejected = [];
  const releases = [];
  const acquire = (name, bytes = 0, byMs = 5000, holder = undefined) => {
    const admit = (end) => {
      if (end instanceof RequestError) {
        const detail = end.message.includes("large requests") ? "no memory" : end.message;
        const reason = end.code === "overloaded" ? detail : end.code;
        rejected.push(`${name}: ${reason} at ${clock.nowMs()}`);
        return;
      }
      if (bytes === 0) slots.free -= 1;
      admitted.push(name);
      releases.push(end);
    };
    const requester = holder === undefined ? undefined : { holder };
    if (bytes === 0) admission.acquire(byMs, admit, requester);
    else large.acquire(bytes, byMs, admit, requester);
  };
  const freeSlots = (count) => {
    slots.free += count;
    admission.admitSoon();
    clock.settle();
  };
  return { acquire, admission, admitted, clock, freeSlots, large, rejected, releases, slots };
}

describe("small requests", () => {
  test("that are paced wait until their deadline, and are limited only by their memory", () => {
    const limits = { admissionWaitersMax: 1, waitingBytesMax: 6000 };
    const { admission, clock } = admitting(0, limits);
    const rejectedMs = [];
    const reject = () => rejectedMs.push(clock.nowMs());
    for (let count = 0; count < 4; count++)
      admission.acquire(5000, reject, { holder: "a", isPaced: true });
    clock.advance(5000);
    expect(rejectedMs).toEqual([0, 5000, 5000, 5000]);
  });

  test.each(["a", NO_ACCOUNT])("of holder %p pass a backlog of paced ones", (holder) => {
    const { acquire, admission, admitted, freeSlots, rejected, slots } = admitting(0, {
      admissionWaitersMax: 4,
    });
    const paced = [];
    const admit = (result) => {
      slots.free--;
      paced.push(result instanceof RequestError ? "refused" : "admitted");
    };
    for (let count = 0; count < 100; count++)
      admission.acquire(60_000, admit, { holder: "abcd"[count % 4], isPaced: true });
    for (const name of ["x", "y", "z"]) acquire(name, 0, 5000, holder);
    for (let count = 0; count < 6; count++) freeSlots(1);
    expect([admitted, rejected]).toEqual([["x", "y", "z"], []]);
    expect(paced).toEqual(["admitted", "admitted", "admitted"]);
  });

  test("are admitted in arrival order, one per free slot", () => {
    const { acquire, admission, admitted, clock, freeSlots } = admitting(0);
    for (const name of ["a", "b", "c"]) acquire(name);
    clock.advance(799);
    expect(admitted).toEqual([]);
    admission.admitSoon();
    freeSlots(2);
    expect([admitted, admission.waiting]).toEqual([["a", "b"], 1]);
  });

  test("may skip the queue only if a slot is free and none of them waits", () => {
    const { acquire, admission, clock, slots } = admitting(0);
    expect(admission.isOpen).toBe(false);
    acquire("a");
    slots.free = 2;
    expect(admission.isOpen).toBe(false);
    clock.settle();
    expect(admission.isOpen).toBe(true);
  });

  test("get a slot that an admitted request did not take", () => {
    const { acquire, admission, admitted, clock } = admitting(1);
    admission.acquire(5000, () => {});
    acquire("a");
    clock.settle();
    expect(admitted).toEqual(["a"]);
  });

  test("are rejected after admissionWaitMsMax, or at an earlier deadline", () => {
    const { acquire, admission, clock, rejected } = admitting(0, { admissionWaitMsMax: 300 });
    acquire("a");
    acquire("b", 0, 50);
    clock.advance(1000);
    expect(rejected).toEqual(["b: no slot at 50", "a: no slot at 300"]);
    expect([admission.waiting, clock.pending]).toEqual([0, 0]);
  });

  test("are rejected at once when admissionWaitersMax are waiting", () => {
    const { acquire, rejected } = admitting(0, { admissionWaitersMax: 2 });
    for (const name of ["a", "b", "c"]) acquire(name);
    expect(rejected).toEqual(["c: no slot at 0"]);
  });

  test("do not wait behind large ones that lack memory", () => {
    const { acquire, admission, admitted, clock } = admitting(10, { admissionWaitersMax: 1 });
    acquire("a", 2 * MIB);
    clock.settle();
    acquire("b", MIB);
    expect(admission.isOpen).toBe(true);
    acquire("small");
    clock.settle();
    expect(admitted).toEqual(["a", "small"]);
  });
});

describe("large requests", () => {
  test("are admitted one per turn of the event loop", () => {
    const { acquire, admitted, clock } = admitting(10);
    for (const name of ["a", "b"]) acquire(name, MIB);
    expect(admitted).toEqual([]);
    clock.turn();
    expect(admitted).toEqual(["a"]);
    clock.turn();
    expect(admitted).toEqual(["a", "b"]);
  });

  test("wait for memory, which a second release does not free again", () => {
    const { acquire, admitted, clock, releases } = admitting(10);
    for (const name of ["a", "b", "c", "d"]) acquire(name, MIB);
    clock.settle();
    expect(admitted).toEqual(["a", "b"]);
    releases[0]();
    releases[0]();
    clock.settle();
    expect(admitted).toEqual(["a", "b", "c"]);
  });

  test("are measured on admission if their size can change", () => {
    const { acquire, admitted, clock } = admitting(10);
    let bytes = 1;
    acquire("a", { expected: bytes, measure: () => bytes });
    acquire("b", MIB);
    bytes = 2 * MIB;
    clock.settle();
    expect(admitted).toEqual(["a"]);
  });

  test("are rejected at once while the waiting ones have buffered waitingBytesMax", () => {
    const { large, clock } = admitting(10, { waitingBytesMax: 2 * MIB });
    const results = [];
    const acquire = () =>
      large.acquire(2 * MIB, 5000, (end) => results.push(end.code), undefined, {
        bufferedBytes: MIB,
      });
    for (let count = 0; count < 3; count++) acquire();
    expect(results).toEqual(["overloaded"]);
    clock.settle();
    acquire();
    expect([results, large.waiting]).toEqual([["overloaded", undefined], 2]);
  });

  test("displace as many of another caller as their buffers need", () => {
    const { large } = admitting(0, { waitingBytesMax: 8 * MIB });
    const waiting = new Map();
    const acquire = (holder, bufferedBytes) => {
      const id = {};
      waiting.set(id, bufferedBytes);
      large.acquire(2 * MIB, 5000, () => waiting.delete(id), { holder }, { bufferedBytes });
    };
    for (let count = 0; count < 128; count++) acquire("grpc", MIB / 16);
    for (let count = 0; count < 4; count++) acquire("http", MIB);
    const sizes = [...waiting.values()];
    expect(sizes.filter((bytes) => bytes === MIB)).toHaveLength(4);
    expect(sizes.reduce((sum, bytes) => sum + bytes)).toBeLessThanOrEqual(9 * MIB);
  });

  test("are not kept in memory by the queue once they are admitted", async () => {
    const { large, clock } = admitting(1000, { largeBytesMax: 100 * MIB });
    const bodies = Array.from({ length: 200 }, () => {
      const body = {};
      large.acquire(MIB, 5000, () => body);
      return new WeakRef(body);
    });
    clock.settle();
    expect(large.waiting).toBe(100);
    await Bun.sleep(0);
    Bun.gc(true);
    // The collector scans the stack conservatively, so it may keep a few.
    expect(bodies.slice(0, 100).filter((body) => body.deref()).length).toBeLessThan(20);
  });

  test("are rejected at their deadline, or at once when too many are waiting", () => {
    const { acquire, clock, rejected } = admitting(10, { admissionWaitersMax: 1 });
    acquire("a", 2 * MIB);
    clock.settle();
    acquire("b", MIB, 3000);
    acquire("c", MIB);
    clock.advance(3000);
    expect(rejected).toEqual(["c: no memory at 0", "b: no memory at 3000"]);
  });
});

describe("callers", () => {
  test("take turns for slots, and each keeps its order", () => {
    const { acquire, admitted, freeSlots } = admitting(0);
    for (const name of ["a1", "a2", "a3", "b1", "b2"]) acquire(name, 0, 5000, name[0]);
    freeSlots(5);
    expect(admitted).toEqual(["a1", "b1", "a2", "b2", "a3"]);
  });

  test("wait until their own deadline if another one holds the slots", () => {
    const { acquire, clock, rejected } = admitting(0);
    for (const name of ["hog", "other"]) acquire(name, 0, 3000, name);
    clock.advance(5000);
    expect(rejected).toEqual(["hog: no slot at 800", "other: no slot at 3000"]);
  });

  test("get their turn if the slots become free just as their wait runs out", () => {
    const { acquire, admission, admitted, clock, rejected, slots } = admitting(0);
    for (const name of ["hog1", "hog2", "hog3"]) acquire(name, 0, 3000, "hog");
    acquire("expired", 0, 800, "other");
    acquire("other", 0, 3000, "other");
    clock.advance(799);
    Object.assign(slots, { free: 2, holders: [] });
    admission.admitSoon();
    // The timer fires before the deferred admission.
    clock.fireNext();
    expect(admitted).toEqual(["hog1", "other"]);
    expect(rejected).toEqual(["expired", "hog2", "hog3"].map((name) => `${name}: no slot at 800`));
  });

  test("do not overtake forwarded writes without an account", () => {
    const { acquire, admitted, freeSlots } = admitting(0);
    for (const name of ["f1", "f2"]) acquire(name);
    acquire("a", 0, 5000, "a");
    acquire("f3");
    freeSlots(3);
    expect(admitted).toEqual(["f1", "f2", "a"]);
  });

  test("displace the newest waiter of the caller with the most, until both are even", () => {
    const { acquire, rejected } = admitting(0, { admissionWaitersMax: 4 });
    for (const name of ["a1", "a2", "a3", "a4", "b1", "b2", "b3", "a5"])
      acquire(name, 0, 5000, name[0]);
    expect(rejected.map((line) => line.slice(0, 2))).toEqual(["a4", "a3", "b3", "a5"]);
  });

  test("get the reserve at once, and beyond it the memory of a transfer that has stalled", () => {
    const { acquire, admitted, clock, releases } = admitting(10);
    for (const name of ["a1", "a2", "b1", "c1"]) acquire(name, 2 * MIB, 60_000, name[0]);
    clock.settle();
    expect(admitted).toEqual(["a1", "b1"]);
    const aborted = [];
    for (let round = 0; round < 5; round++) {
      for (const at of [0, 1]) releases[at].awaitClient(() => aborted.push(at));
      clock.advance(STALL_MS - 500);
    }
    expect([admitted.length, aborted]).toEqual([2, []]);
    releases[0].awaitClient(null);
    clock.advance(1_000);
    expect([admitted, aborted]).toEqual([["a1", "b1", "c1"], [1]]);
  });

  test("abort their own transfers only after a long stall", () => {
    const { acquire, admitted, clock, releases } = admitting(10);
    for (const name of ["a1", "a2"]) acquire(name, 2 * MIB, 60_000, "a");
    clock.settle();
    releases[0].awaitClient(() => admitted.push("aborted"));
    clock.advance(OWN_STALL_MS - 500);
    expect(admitted).toEqual(["a1"]);
    clock.advance(1_000);
    expect(admitted).toEqual(["a1", "aborted", "a2"]);
  });
});

test("stopping rejects waiting and later requests", () => {
  const { acquire, admission, admitted, clock, large, rejected } = admitting(10);
  acquire("small");
  acquire("large", MIB);
  admission.stop();
  large.stop();
  acquire("late");
  clock.advance(10_000);
  expect(rejected).toEqual(["small", "large", "late"].map((n) => `${n}: shutting_down at 0`));
  expect([admitted, admission.isOpen, clock.pending]).toEqual([[], false, 0]);
});

test("large responses start no faster than their chunks are sent", () => {
  const { large, clock } = admitting(Infinity, { largeBytesMax: 100 * MIB }, "large_responses");
  const chunks = 3;
  const inProgress = [];
  const send = (left, release) =>
    left === 0 ? release() : turnsOf(clock).defer(() => send(left - 1, release));
  for (let count = 0; count < 100; count++) {
    large.acquire(MIB, 5000, (release) => {
      inProgress.push(large.memory.used / MIB);
      send(chunks, release);
    });
  }
  clock.settle();
  expect([inProgress.length, Math.max(...inProgress)]).toEqual([100, chunks]);
});

test("short responses overtake long ones, and leave space for shorter ones", () => {
  const { acquire, admitted, clock, releases } = admitting(10, {}, "large_responses");
  const sizes = { page1: 2 * MIB, page2: 2 * MIB, a: MIB / 8, b: MIB / 8, c: MIB / 16, d: MIB / 8 };
  for (const [name, expected] of Object.entries(sizes)) {
    acquire(name, { expected, measure: () => expected });
  }
  clock.settle();
  expect(admitted).toEqual(["page1", "a", "c"]);
  for (const at of [1, 1, 2, 0]) {
    releases[at]();
    clock.settle();
  }
  expect(admitted.slice(3)).toEqual(["b", "page2"]);
});
