import { describe, expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { NO_SLOT } from "../../../src/store/kv/item-memory";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { KvState } from "../../../src/store/kv/kv-state";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog } from "./applied-log";

const raiseLevel = { op: "raiseLevel", idempotencyKey: null, level: 4 } as const;

/** A projection that exposes its state. */
function openState() {
  const state = new KvState({ ...IDEMPOTENCY_LIMITS, newerKeysMin: 20, ageMsMin: 0 });
  const kv = new KvProjection();
  kv.restore(state);
  return { state, kv, log: new AppliedLog(kv) };
}

/** Finishes the current scrub and then runs a complete one. */
function scrubbed(kv: KvProjection): string {
  for (let ends = 0; ;) {
    const found = kv.scrub(1000);
    if (found === "damaged") return found;
    if (found === "end" && ++ends === 2) return found;
  }
}

describe("a scrub", () => {
  test("reports no corruption while entries are applied concurrently", () => {
    const seeds = seededRandom("scrub");
    for (let round = 0; round < 4; round++) {
      const { below } = randomFrom(seeds.below(2 ** 31));
      const { kv, log } = openState();
      const cuts = [];
      let ends = 0;
      for (let step = 0; step < 1500; step++) {
        const key = `key ${below(300)}`;
        const options = below(3) === 0 ? { idempotencyKey: `${step}` } : {};
        if (below(3) === 0) log.delete(key, options);
        else log.set(key, "x".repeat(below(200)), options);
        log.timeMs += 10;
        if (step === 500) log.command(raiseLevel);
        if (step > 500 && below(100) === 0) {
          const revision = kv.compactedRevision + below(kv.revision - kv.compactedRevision + 1);
          log.command({ op: "compact", idempotencyKey: null, revision });
        }
        if (below(200) === 0) cuts.push(kv.openView());
        if (below(200) === 0) cuts.shift()?.release();
        if (below(1000) === 0) {
          const file = sourceOf(snapshotOf(kv, {}, 4096).bytes);
          const makeProjection = () => new KvProjection(kv.limits);
          kv.replaceState(loadSnapshot({ file, expected: {}, makeProjection }).state);
        }
        const found = kv.scrub(below(5000));
        expect([seeds.seed, round, step, found]).not.toContain("damaged");
        if (found === "end") ends++;
      }
      expect(ends).toBeGreaterThan(2);
    }
  });

  test("detects any flipped bit in an item that is never accessed", () => {
    const { kv, log, state } = openState();
    log.command(raiseLevel);
    log.set("a", "an old value");
    log.set("a", "a value");
    log.set("b", "é", { idempotencyKey: "1" });
    log.delete("b");
    const slots = ["a", "b"].flatMap((key) => {
      const newest = state.versions.newest(state.versions.idOf(textToKey(key)));
      return [newest, state.versions.before(newest)];
    });
    expect(slots).not.toContain(NO_SLOT);
    const reported = () =>
      ["a", "b"].map((key) =>
        kv.history(textToKey(key), { before: null, limit: 9, bytesMax: 999 }).changes(),
      );
    const before = reported();
    let damaged = 0;
    for (const slot of slots) {
      const { bytes, end, start } = state.versions.extentOf(slot);
      for (let at = start; at < end; at++) {
        for (let bit = 0; bit < 8; bit++) {
          const whole = bytes[at];
          bytes[at] = whole ^ (1 << bit);
          const found = scrubbed(kv);
          // A few bits are ignored, such as the lowest bit of a string's length.
          if (found !== "damaged")
            expect([slot, at - start, bit, reported()]).toEqual([slot, at - start, bit, before]);
          else damaged++;
          bytes[at] = whole;
          // A corrupt read affects the result until the current scrub ends.
          while (scrubbed(kv) === "damaged");
        }
      }
    }
    expect(damaged).toBeGreaterThan(300);
  });

  test("is not needed to keep a corrupt state out of snapshots", () => {
    const { kv, log, state } = openState();
    log.set("a", "a value", { idempotencyKey: "once" });
    const { bytes, end, start } = state.versions.extentOf(state.versions.newest(1));
    for (const at of [start, start + 1, end - 6]) {
      const before = snapshotOf(kv).bytes;
      const whole = bytes[at];
      bytes[at] = whole ^ 0x40;
      expect(() => snapshotOf(kv)).toThrow("the state in memory is corrupt");
      bytes[at] = whole;
      expect(snapshotOf(kv).bytes).toEqual(before);
    }
  });

  test("detects a flipped bit in an item that was later replaced and freed", () => {
    const { kv, log, state } = openState();
    log.set("a", "a value");
    const { bytes, end } = state.versions.extentOf(state.versions.newest(1));
    bytes[end - 6] ^= 1;
    log.set("a", "another value");
    log.set("b", "a value");
    expect(scrubbed(kv)).toBe("damaged");
  });

  test("detects a corrupt cached result", () => {
    const { kv, log, state } = openState();
    log.set("a", "a value", { idempotencyKey: "once" });
    expect(scrubbed(kv)).toBe("end");
    const [answer] = state.cachedResults.get("once");
    Object.assign(answer, { timeMs: answer.timeMs + 1 });
    expect(scrubbed(kv)).toBe("damaged");
  });
});
