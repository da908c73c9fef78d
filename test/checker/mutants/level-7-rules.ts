/** Bugs in rate limits, in conditions on values and in `keep_ttl`. */
import { type Client, JsonText } from "../../../src/client";
import { LEVEL_MAX } from "../../../src/model/levels";
import { KEEP_TTL, type Operation } from "../../../src/model/txn";
import { KvState } from "../../../src/store/kv/kv-state";
import { TxnApplier } from "../../../src/store/kv/txn-applier";
import { Conditions } from "../../../src/store/kv/txn-conditions";
import { LOG_ORDER } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

/** Runs a program at the leader until it ends. */
const program = (main: (client: Client) => Promise<unknown>): Script => ({
  seedsMax: 1,
  play({ kit, run }) {
    kit.until(() => kit.nodes.every(({ running }) => running?.projection.level === LEVEL_MAX));
    let isDone = false;
    run.programs.start("program", async (host) => {
      await main(run.programs.client(host, kit.leader())).catch(run.programs.tolerate);
      isDone = true;
    });
    kit.until(() => isDone, 20_000);
  },
});

const comparing = (stored: string, condition: object): Script =>
  program(async (client) => {
    await client.set("k", new JsonText(stored));
    await client.txn({ if: [{ key: "k", ...condition }], then: [{ delete: "k" }] });
  });

export const level7RuleMutants: readonly Mutant[] = [
  {
    id: "short-window-lifts-long-one",
    bug: "A counter keeps only the window of its last call, so a short one lifts a longer limit.",
    source: "ours: a daily limit of 20 passed 60 of 60 requests",
    caughtBy: [LOG_ORDER],
    patches: (countCall) => [
      replace<KvState["put"]>(
        KvState.prototype,
        "put",
        (put) =>
          function (this: KvState, id, item, ...rest) {
            countCall();
            put.call(this, id, { ...item, windows: item.windows?.slice(0, 1) }, ...rest);
          },
      ),
    ],
    script: program(async (client) => {
      for (const windowMs of [60_000, 1_000, 60_000]) {
        await client.rateLimit("k", { limit: 5, windowMs });
      }
    }),
  },
  {
    id: "kept-ttl-revives-key",
    bug: "A set that keeps the TTL of an absent key creates a permanent one.",
    source: "Redis: SET with KEEPTTL and without XX",
    caughtBy: [LOG_ORDER],
    patches: (countCall) => [
      replace<TxnApplier["run"]>(
        TxnApplier.prototype,
        "run",
        (run) =>
          function (this: TxnApplier, txn) {
            countCall();
            const withoutTtl = (step: Operation): Operation => {
              if (step.op !== "put" || step.ttl !== KEEP_TTL) return step;
              const { ttl: _, ...put } = step;
              return put;
            };
            return run.call(this, { ...txn, success: txn.success.map(withoutTtl) });
          },
      ),
    ],
    script: program((client) => client.txn({ then: [{ set: "k", value: 1, keepTtl: true }] })),
  },
  {
    id: "json-compared-as-bytes",
    bug: "A condition fails on an equal value that another library has written.",
    source: "ours: Python, Go and PHP escape characters that JavaScript does not",
    caughtBy: [LOG_ORDER],
    patches: (countCall) => [
      replace<Conditions["holds"]>(Conditions.prototype, "holds", (holds) => (item, compare) => {
        countCall();
        return holds.call(new Conditions(0), item, compare);
      }),
    ],
    script: comparing('{"b":1.0,"a":"\\u00e9"}', { value: { a: "é", b: 1 } }),
  },
  {
    id: "numbers-ordered-as-text",
    bug: "A condition orders numbers by their bytes, so 9 follows 10.",
    source: "etcd: comparisons of values",
    caughtBy: [LOG_ORDER],
    patches: (countCall) => [
      replace<Conditions["holds"]>(
        Conditions.prototype,
        "holds",
        (holds) =>
          function (this: Conditions, item, compare) {
            countCall();
            const target = compare.target === "number" ? "value" : compare.target;
            return holds.call(this, item, { ...compare, target });
          },
      ),
    ],
    script: comparing("9", { gt: { value: 10 } }),
  },
];
