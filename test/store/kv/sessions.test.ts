/** Client sessions in the replicated state. */
import { describe, expect, test } from "bun:test";
import { decodeCommand, encodeCommand } from "../../../src/codec/commands";
import { SESSION_SLOTS } from "../../../src/model/limits";
import { parseSessionKey, sessionId } from "../../../src/model/session";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { SESSION_LIMITS } from "../../../src/store/kv/sessions";
import { encodeSnapshot } from "../../../src/store/snapshots/snapshot-format";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { about, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, keyIsAbsent } from "./applied-log";

const OPEN = { op: "openSession", idempotencyKey: null, nonce: "AAAAAAAAAAA" };
const EXPIRED = { kind: "refused", reason: "sessionExpired" };
const limits = {
  ...IDEMPOTENCY_LIMITS,
  sessions: { idleMsMin: 1000, newerUsesMin: 2, sessionsMax: 3 },
};

function start(level = 5) {
  const kv = new KvProjection(limits);
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level });
  const open = () => sessionId(log.command(OPEN).index, OPEN.nonce);
  const set = (idempotencyKey, value = "v") => log.set("key", value, { idempotencyKey });
  return { kv, log, open, set };
}

const load = (bytes) =>
  loadSnapshot({
    file: sourceOf(bytes),
    expected: {},
    makeProjection: () => new KvProjection(limits),
  }).state;

describe("a session key", () => {
  const session = sessionId(7, OPEN.nonce);

  test("has a session, a slot and a sequence number", () => {
    expect(parseSessionKey(`${session}.1023.12`)).toEqual({ session, slot: 1023, sequence: 12 });
  });

  test("has one spelling, and any other text is an ordinary key", () => {
    for (const rest of ["", ".0", ".0.0", ".00.1", ".0.01", ".0.1.2", `.${SESSION_SLOTS}.1`]) {
      expect([rest, parseSessionKey(session + rest)]).toEqual([rest, null]);
    }
    expect(parseSessionKey("bs1-order.1.1")).toBeNull();
  });

  test("is an ordinary key below level 5", () => {
    const { kv, set } = start(4);
    const first = set(`${session}.0.1`);
    expect(first.kind).toBe("set");
    expect(set(`${session}.0.1`)).toEqual(first);
    expect(kv.cachedResultCount).toBe(1);
  });
});

describe("a session", () => {
  test("has the documented limits and a stable command", () => {
    const documented = { idleMsMin: 900_000, newerUsesMin: 100_000, sessionsMax: 100_000 };
    expect(SESSION_LIMITS).toEqual(documented);
    expect([...encodeCommand(OPEN).subarray(0, 3)]).toEqual([0x93, 2, 9]);
    expect(decodeCommand(encodeCommand(OPEN))).toEqual(OPEN);
  });

  test("returns the first result to a retry, even a failed condition", () => {
    const { kv, log, open, set } = start();
    const id = open();
    const first = set(`${id}.0.1`);
    const create = () =>
      log.set("key", "w", { idempotencyKey: `${id}.1.1`, condition: keyIsAbsent });
    const failed = create();
    log.delete("key");
    expect([set(`${id}.0.1`), create()]).toEqual([first, failed]);
    expect(set(`${id}.0.1`, "other").kind).toBe("idempotencyMismatch");
    expect(kv.size).toBe(0);
  });

  test("keeps one result per slot, however many writes it has carried", () => {
    const { kv, open, set } = start();
    const id = open();
    for (let sequence = 1; sequence <= 500; sequence++) {
      for (const slot of [0, 1]) set(`${id}.${slot}.${sequence}`);
    }
    expect([kv.revision, kv.sessionResultCount, kv.cachedResultCount]).toEqual([1000, 2, 0]);
  });

  test("refuses a write that its slot has passed, whether or not it was applied", () => {
    const { kv, open, set } = start();
    const id = open();
    set(`${id}.0.1`);
    set(`${id}.0.3`);
    expect([set(`${id}.0.1`), set(`${id}.0.2`)]).toMatchObject([EXPIRED, EXPIRED]);
    expect(kv.revision).toBe(2);
  });

  test("expires once it is idle and enough newer uses exist, and then refuses its keys", () => {
    const { kv, log, open, set } = start();
    const idle = open();
    const first = set(`${idle}.0.1`);
    log.timeMs += 5000;
    const busy = open();
    expect(set(`${idle}.0.1`)).toEqual(first);
    set(`${busy}.0.1`);
    expect([set(`${idle}.0.1`), set(`${idle}.1.1`)]).toMatchObject([EXPIRED, EXPIRED]);
    expect([kv.sessionCount, kv.sessionResultCount]).toEqual([1, 1]);
  });

  test("is retained for its idle time regardless of newer uses", () => {
    const { log, open, set } = start();
    const [idle, busy] = [open(), open()];
    const first = set(`${idle}.0.1`);
    log.timeMs += 1000;
    for (let sequence = 1; sequence < 9; sequence++) set(`${busy}.0.${sequence}`);
    expect(set(`${idle}.0.1`)).toEqual(first);
    log.timeMs += 1;
    expect(set(`${idle}.0.1`)).toMatchObject(EXPIRED);
  });

  test("is evicted by idle time alone when memory is short, in bounded steps", () => {
    const { kv, log, open, set } = start();
    for (const id of [open(), open(), open()]) {
      for (let slot = 0; slot < SESSION_SLOTS; slot++) set(`${id}.${slot}.1`);
    }
    const evict = () => log.command({ op: "evictResults", idempotencyKey: null });
    evict();
    expect([kv.sessionCount, kv.hasExpiredResults(log.timeMs)]).toEqual([3, false]);
    log.timeMs += 1001;
    expect(kv.hasExpiredResults(log.timeMs)).toBe(true);
    kv.state.sessions.evictIdle(log.timeMs);
    expect(kv.sessionCount).toBe(1);
    evict();
    expect([kv.sessionCount, kv.sessionResultCount]).toEqual([0, 0]);
  });

  test("is refused while the table is full", () => {
    const { log, open } = start();
    for (let count = 0; count < 3; count++) open();
    expect(log.command(OPEN)).toMatchObject({ kind: "refused", reason: "tooManySessions" });
    log.timeMs += 1001;
    expect(log.command(OPEN).kind).toBe("sessionOpened");
  });

  test("does not survive a restore", () => {
    const { kv, log, open, set } = start();
    const id = open();
    set(`${id}.0.1`);
    kv.rebase({ index: log.lastIndex, term: log.currentTerm, revision: 100 });
    expect(set(`${id}.0.1`)).toMatchObject(EXPIRED);
    expect(load(snapshotOf(kv).bytes).stateHash).toBe(kv.stateHash);
  });
});

describe("a snapshot", () => {
  test("preserves the results of sessions and the order in which they expire", () => {
    const { kv, log, open, set } = start();
    const ids = [open(), open(), open()];
    for (const id of [ids[1], ids[2], ids[0]]) set(`${id}.5.1`);
    const copy = load(snapshotOf(kv).bytes);
    const both = Object.assign(new AppliedLog(copy, kv), { lastIndex: log.lastIndex });
    both.timeMs += 1001;
    const kinds = ids.map((id) => both.set("key", "v", { idempotencyKey: `${id}.5.1` }).kind);
    expect(kinds).toEqual(["set", "refused", "set"]);
    expect([copy.revision, copy.stateHash]).toEqual([3, kv.stateHash]);
  });

  test("is not affected by writes during its encoding", () => {
    const { kv, open, set } = start();
    const id = open();
    set(`${id}.0.1`);
    const [view, hash] = [kv.openView(), kv.stateHash];
    set(`${id}.0.2`);
    set(`${id}.1.1`);
    const copy = load(new Uint8Array(Buffer.concat([...encodeSnapshot(view, about)])));
    expect([copy.stateHash, copy.sessionResultCount]).toEqual([hash, 1]);
  });
});

test("a scrub detects a corrupt result of a session", () => {
  const { kv, open, set } = start();
  const result = set(`${open()}.0.1`);
  const scrub = () => [kv.scrub(1e9), kv.scrub(1e9)];
  expect(scrub()).toEqual(["more", "end"]);
  result.revision++;
  expect(scrub()).toEqual(["more", "damaged"]);
});
