/** A follower reports an unknown outcome if its state contradicts the result of its leader. */
import { expect, test } from "bun:test";
import { trusted } from "../../src/simulation/cluster/pending-request";
import { flipValue } from "../checker/actions/corrupt-memory";
import { playScript } from "../checker/mutants/script";

const value = { kind: "text", text: "1" };
const put = (key) => ({ op: "put", key, value, lease: 0, wantsPrevious: false });
const move = {
  op: "move",
  key: "from/",
  end: "from0",
  prefixLength: 5,
  strip: 0,
  to: "to/",
  limit: 1,
  lookup: null,
  where: null,
  value: null,
  lease: 0,
};
const operand = new TextEncoder().encode("intact key");
const compares = [{ key: "key", end: null, target: "value", relation: "equal", operand }];

test.each([
  ["a put of a new key", [put("x")], [put("y")]],
  ["a put of an existing key", [put("x")], [put("from/a")]],
  ["a move", [put("x")], [move]],
  ["a revision that does not exist", [], [put("y")]],
])("%s", (_, success, failure) =>
  playScript(
    {
      seedsMax: 1,
      play({ kit, run }) {
        const leader = kit.leader();
        const [follower] = kit.others(leader);
        kit.run(2500);
        for (const key of ["key", "from/a"]) kit.set(key, `intact ${key}`).wait();
        flipValue(run, leader, "key", 0);
        const command = { op: "txn", idempotencyKey: null, compares, success, failure };
        const ends: unknown[] = [];
        follower.ask(
          (end) => ends.push(end),
          ({ handle }, done) => handle.execute({ kind: "txn", command }, trusted(1000), done),
        );
        kit.run(200);
        expect(ends).toMatchObject([
          { code: "outcome_unknown", message: expect.stringContaining("does not match") },
        ]);
        expect(follower.running).not.toBeNull();
      },
    },
    "1",
    {},
  ),
);
