/** Tests the checker on transactions, with examples and against brute force. */
import { describe, expect, test } from "bun:test";
import { type SeededRandom, seededRandom } from "../../support/seeded-random";
import { isLinearizable } from "./brute-force";
import type { Answer, Call, Operation } from "./history";
import { checkLinearizability } from "./linearizability";

type Part = readonly [key: string, call: Call, answer: Answer | "unknown"];

const get: Call = { kind: "get" };
const set = (value: string): Call => ({ kind: "set", value, condition: null });
const del: Call = { kind: "delete", condition: null };
const done = (revision: number): Answer => ({ kind: "set", revision });
const deleted = (revision: number): Answer => ({ kind: "deleted", deleted: true, revision });
const absent = { kind: "absent" } as const;
const value = (is: string, modRevision: number) =>
  ({ kind: "value", value: is, modRevision }) as const;

/** Adds the operations of one transaction. */
function add(
  history: Operation[],
  [invokedAt, returnedAt]: readonly [number, number],
  ...parts: readonly Part[]
): void {
  const id = history.length;
  for (const [key, call, answer] of parts) {
    const isLost = answer === "unknown";
    history.push({
      id: history.length,
      client: `c${id}`,
      key,
      call,
      invokedAt,
      returnedAt: isLost ? Number.POSITIVE_INFINITY : returnedAt,
      outcome: isLost ? { kind: "unknown" } : { kind: "ok", answer },
      ...(parts.length > 1 && { txn: { id, branch: 0 } }),
    });
  }
}

describe("after a transaction that changes two keys", () => {
  /** The transaction overlaps two sequential reads. */
  function check(txn: readonly Part[], first: Part, second: Part): string {
    const history: Operation[] = [];
    add(history, [0, 1], ["k", set("a"), done(1)]);
    add(history, [0, 1], ["l", set("b"), done(2)]);
    add(history, [2, 9], ...txn);
    add(history, [3, 4], first);
    add(history, [5, 6], second);
    return checkLinearizability(history).kind;
  }
  const sets: readonly Part[] = [
    ["k", set("c"), done(3)],
    ["l", set("d"), done(3)],
  ];
  const deletes: readonly Part[] = [
    ["k", del, deleted(3)],
    ["l", del, deleted(3)],
  ];
  const newK: Part = ["k", get, value("c", 3)];
  const oldL: Part = ["l", get, value("b", 2)];

  test("a client that saw one change must see the other", () => {
    expect(check(sets, oldL, newK)).toBe("linearizable");
    expect(check(sets, newK, oldL)).toBe("violation");
  });
  test("both changes appear together even if the transaction was unanswered", () => {
    const lost = sets.map(([key, call]): Part => [key, call, "unknown"]);
    expect(check(lost, oldL, newK)).toBe("linearizable");
    expect(check(lost, newK, oldL)).toBe("violation");
  });
  test("a client that saw one key deleted must see the other deleted", () => {
    const gone: Part = ["k", get, absent];
    expect(check(deletes, oldL, gone)).toBe("linearizable");
    expect(check(deletes, gone, oldL)).toBe("violation");
  });
  test("a read at a revision sees all changes up to it", () => {
    const oldAt = (revision: number): Part => ["l", get, { ...value("b", 2), revision }];
    expect(check(sets, oldAt(2), newK)).toBe("linearizable");
    expect(check(sets, oldAt(3), newK)).toBe("violation");
  });
});

/** A key as some revision left it. */
interface Version {
  readonly modRevision: number;
  readonly value: string | null;
}

/** Generates a sequential history on two keys, sometimes with one wrong response. */
function smallHistory({ below, pick }: SeededRandom): Operation[] {
  const versions: Record<string, Version[]> = {
    k: [{ modRevision: 0, value: null }],
    l: [{ modRevision: 0, value: null }],
  };
  const history: Operation[] = [];
  let revision = 0;
  const read = (key: string, version: Version | undefined, isTogether: boolean): Part => {
    const at = isTogether ? { revision } : {};
    if (!version || version.value === null) return [key, get, { ...absent, ...at }];
    return [key, get, { ...value(version.value, version.modRevision), ...at }];
  };
  const change = (key: string, at: number): Part => {
    const isGone = versions[key]?.at(-1)?.value === null;
    const isSet = isGone || below(3) > 0;
    versions[key]?.push({ modRevision: at, value: isSet ? `v${at}` : null });
    return isSet ? [key, set(`v${at}`), done(at)] : [key, del, deleted(at)];
  };
  const wrongAt = below(12);
  for (let step = 0; step < 6; step++) {
    const keys = pick([["k"], ["l"], ["k", "l"], ["k", "l"]]);
    const span = [step - below(3), step + below(3)] as const;
    const isRead = step > 0 && below(2) === 0;
    const parts = keys.map((key) => {
      if (!isRead) return change(key, revision + 1);
      const known = versions[key] ?? [];
      return read(key, step === wrongAt ? pick(known) : known.at(-1), keys.length > 1);
    });
    if (!isRead) revision++;
    add(history, span, ...parts);
  }
  return history;
}

test("the checker agrees with brute force on small histories with transactions", () => {
  const random = seededRandom("small transactions");
  const rounds = 2000;
  let bad = 0;
  for (let round = 0; round < rounds; round++) {
    const history = smallHistory(random);
    const expected = isLinearizable(history) ? "linearizable" : "violation";
    if (expected === "violation") bad++;
    const checkResult = checkLinearizability(history);
    if (checkResult.kind === expected) continue;
    throw new Error(
      `seed ${random.seed}, round ${round}: ${checkResult.kind}, not ${expected}\n` +
        JSON.stringify({ verdict: checkResult, history }, null, 1),
    );
  }
  // Both valid and invalid histories must be common for the comparison to be meaningful.
  expect(bad / rounds).toBeGreaterThan(0.05);
});
