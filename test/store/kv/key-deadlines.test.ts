import { expect, test } from "bun:test";
import { KeyDeadlines } from "../../../src/store/kv/key-deadlines";
import { seededRandom } from "../../support/seeded-random";

const ascending = (a: number, b: number) => a - b;

test("agrees with a map while it grows and shrinks", () => {
  const { below } = seededRandom("key deadlines");
  const index = new KeyDeadlines();
  const model = new Map<number, number>();
  const check = () => {
    const nowMs = below(1000);
    const due = [...index.due(nowMs)];
    const expected = [...model].filter(([, deadlineMs]) => deadlineMs <= nowMs).map(([id]) => id);
    expect([index.size, index.earliestMs]).toEqual([model.size, Math.min(...model.values())]);
    if (due.length > 0) expect(model.get(due[0])).toBe(index.earliestMs);
    expect(due.sort(ascending)).toEqual(expected.sort(ascending));
  };
  for (const setsInTen of [9, 5, 0, 8, 0]) {
    for (let step = 0; step < 20_000; step++) {
      const id = 1 + below(2500);
      if (below(10) < setsInTen) {
        model.set(id, 1 + below(1000));
        index.set(id, model.get(id));
      } else {
        model.delete(id);
        index.delete(id);
      }
      if (step % 500 === 0) check();
    }
  }
  for (const id of model.keys()) index.delete(id);
  model.clear();
  check();
});
