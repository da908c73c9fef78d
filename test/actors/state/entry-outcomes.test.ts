import { describe, expect, test } from "bun:test";
import {
  EntryOutcomes,
  OUTCOME_CHUNK_ENTRIES,
  OUTCOMES_KEPT_MAX,
} from "../../../src/actors/state/entry-outcomes";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import { logIndex, revision, term } from "../../../src/model/types";
import {
  type Condition,
  toCommand,
  type WriteCall,
} from "../../../src/simulation/cluster/write-call";
import { KvProjection } from "../../../src/store/kv/kv-projection";

interface Write {
  readonly op?: "set" | "delete";
  readonly key?: string;
  readonly condition?: Condition;
  readonly idempotencyKey?: string;
}

function commandOf({ condition, idempotencyKey, key = "a", op = "set" }: Write): WriteCall {
  const write = { key, condition: condition ?? null, idempotencyKey: idempotencyKey ?? null };
  if (op === "delete") return { ...write, op };
  return { ...write, op, value: { kind: "text", text: "x" } };
}

/** The result of a delete that found no key. */
const absentAt = (index: number) =>
  ({
    kind: "deleted",
    deleted: false,
    revision: revision(1),
    term: term(1),
    index: logIndex(index),
  }) as const;

/** Applies the writes in order and returns their recorded outcomes. */
function outcomesOf(writes: readonly Write[]) {
  const outcomes = new EntryOutcomes({ baseIndex: logIndex(0) });
  const projection = new KvProjection();
  return writes.map((write, place) => {
    const at = { index: logIndex(place + 1), term: term(1), timeMs: 0 };
    const draft = { kind: "command", command: encodeCommand(toCommand(commandOf(write))) } as const;
    outcomes.note(at.index, projection.apply(encodeEntry(draft, at)), projection.revision);
    return outcomes.at(at.index)?.outcome;
  });
}

describe("the outcomes of entries", () => {
  test("a delete is effective only where the key existed", () => {
    const writes = [{ op: "delete" }, {}, { op: "delete" }, { op: "delete" }] as const;
    expect(outcomesOf(writes)).toEqual([
      "key_not_found",
      "effective",
      "effective",
      "key_not_found",
    ]);
  });

  test("a failed precondition has a different outcome than a successful write", () => {
    const writes = [
      { condition: { kind: "keyIsAbsent" } },
      { condition: { kind: "keyIsAbsent" } },
      { condition: { kind: "revisionIs", revision: revision(1) } },
      { condition: { kind: "revisionIs", revision: revision(1) }, op: "delete" },
    ] as const;
    expect(outcomesOf(writes)).toEqual([
      "effective",
      "precondition_failed",
      "effective",
      "precondition_failed",
    ]);
  });

  test("a retried request has the outcome repeated, whatever its first result", () => {
    const refused = { idempotencyKey: "2", condition: { kind: "keyIsAbsent" } } as const;
    const first = { idempotencyKey: "1" };
    const writes = [first, first, refused, refused, { idempotencyKey: "1", key: "b" }];
    expect(outcomesOf(writes)).toEqual([
      "effective",
      "repeated",
      "precondition_failed",
      "repeated",
      "idempotency_mismatch",
    ]);
  });

  test("are unknown for entries that a snapshot covers or that are not applied yet", () => {
    const outcomes = new EntryOutcomes({ baseIndex: logIndex(0) });
    outcomes.note(logIndex(4), absentAt(4), revision(1));
    outcomes.resetAfter(logIndex(5));
    outcomes.note(logIndex(6), absentAt(6), revision(1));
    const results = [4, 5, 6, 7].map((index) => outcomes.at(logIndex(index))?.outcome);
    expect(results).toEqual([undefined, undefined, "key_not_found", undefined]);
  });

  test("are bounded while no snapshot shortens the log", () => {
    const outcomes = new EntryOutcomes({ baseIndex: logIndex(0) });
    const last = OUTCOMES_KEPT_MAX + 2 * OUTCOME_CHUNK_ENTRIES;
    for (let index = 1; index <= last; index++)
      outcomes.note(logIndex(index), null, revision(index));
    const first = last - OUTCOMES_KEPT_MAX + 1;
    const results = [first - 1, first, last].map((at) => outcomes.at(logIndex(at))?.revision);
    expect(results).toEqual([undefined, first, last]);
  });

  test("are freed once the log no longer has their entries", () => {
    const size = OUTCOME_CHUNK_ENTRIES;
    const log = { baseIndex: logIndex(0) };
    const outcomes = new EntryOutcomes(log);
    for (let index = 1; index <= 3 * size + 1; index++) {
      if (index === 3 * size) log.baseIndex = logIndex(2 * size - 1);
      outcomes.note(logIndex(index), absentAt(index), revision(index));
    }
    const results = [size, size + 1, 3 * size + 1].map((at) => outcomes.at(logIndex(at))?.revision);
    expect(results).toEqual([undefined, size + 1, 3 * size + 1]);
    expect(outcomes.findRevision(revision(2 * size))).toBe(2 * size);
  });
});
