/** Bugs in the client's `transact`. */
import { type Condition, isClientError } from "../../../src/client";
import { KeyCalls } from "../../../src/client/keys/key-calls";
import { RevisionReader } from "../../../src/client/keys/revision-reader";
import { TransactionState } from "../../../src/client/keys/transact-state";
import { SERIALIZABLE } from "../check-names";
import { PREFIX, type Step } from "../workloads/transactors";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

const FIRST = `${PREFIX}1`;
const SECOND = `${PREFIX}2`;
const WRITE: Step = { op: "set", key: "tx/a" };

/**
 * `FIRST` exists. After the first of the `steps`, another client commits `interference`, or else
 * the responses to this client are lost for a while.
 */
const interrupting = (steps: readonly Step[], interference: readonly Step[] | null): Script => ({
  seedsMax: 1,
  play({ kit, run }) {
    const { programs, transactors } = run;
    const leader = kit.leader();
    let isDone = false;
    programs.start("transactor", async (host) => {
      const client = programs.client(host, leader);
      await transactors.call(client, [{ op: "set", key: FIRST }], 3000);
      let isInterrupted = false;
      await transactors.call(client, steps, 1000, async () => {
        if (isInterrupted) return;
        isInterrupted = true;
        if (interference !== null) return transactors.call(client, interference, 3000);
        for (const node of kit.nodes) host.cut(node, ["toClient"]);
      });
      isDone = true;
    });
    kit.until(() => isDone, 20_000);
    transactors.check();
  },
});

const withoutConditions =
  (isOmitted: (condition: Condition) => boolean): NonNullable<Mutant["patches"]> =>
  (countCall) => [
    replace<() => Condition[]>(
      TransactionState.prototype,
      "conditions",
      (conditions) =>
        function (this: TransactionState) {
          countCall();
          return conditions.call(this).filter((condition) => !isOmitted(condition));
        },
    ),
  ];

export const transactMutants: readonly Mutant[] = [
  {
    id: "transact-ignores-absent-key",
    bug: "A key that was read as absent has no condition, so its creation is no conflict.",
    source: "Berenson et al., A Critique of ANSI SQL Isolation Levels: write skew",
    caughtBy: [SERIALIZABLE],
    patches: withoutConditions(({ mod_revision }) => mod_revision === 0),
    script: interrupting([{ op: "get", key: SECOND }, WRITE], [{ op: "set", key: SECOND }]),
  },
  {
    id: "transact-ignores-count",
    bug: "A listed prefix has no condition on its count, so a deletion is no conflict.",
    source: "ours: a deleted key has no revision to compare",
    caughtBy: [SERIALIZABLE],
    patches: withoutConditions(({ count }) => count !== undefined),
    script: interrupting([{ op: "list" }, WRITE], [{ op: "delete", key: FIRST }]),
  },
  {
    id: "transact-checks-only-count",
    bug: "A listed prefix has only a condition on its count, so a replaced key is no conflict.",
    source: "Berenson et al., A Critique of ANSI SQL Isolation Levels: phantoms",
    caughtBy: [SERIALIZABLE],
    patches: withoutConditions(({ lt }) => lt !== undefined),
    script: interrupting(
      [{ op: "list" }, WRITE],
      [
        { op: "delete", key: FIRST },
        { op: "set", key: SECOND },
      ],
    ),
  },
  {
    id: "transact-reads-latest",
    bug: "Each read sees the current revision instead of the transaction's.",
    source: "Berenson et al., A Critique of ANSI SQL Isolation Levels: read skew",
    caughtBy: [SERIALIZABLE],
    patches: (countCall) => [
      replace<(...reads: unknown[]) => unknown>(
        RevisionReader.prototype,
        "read",
        (read) =>
          function (this: RevisionReader, ...reads) {
            countCall();
            this.revision = undefined;
            return read.apply(this, reads);
          },
      ),
    ],
    script: interrupting(
      [
        { op: "get", key: FIRST },
        { op: "get", key: SECOND },
      ],
      [
        { op: "delete", key: FIRST },
        { op: "set", key: SECOND },
      ],
    ),
  },
  {
    id: "transact-retries-unknown",
    bug: "A commit with an unknown outcome counts as a conflict.",
    source: "ours: the commit may have been applied",
    caughtBy: [SERIALIZABLE],
    patches: (countCall) => [
      replace<(...given: unknown[]) => Promise<unknown>>(
        KeyCalls.prototype,
        "send",
        (send) =>
          function (this: KeyCalls, ...given) {
            countCall();
            return send.apply(this, given).catch((error) => {
              if (!isClientError(error) || error.facts.outcome !== "unknown") throw error;
              return { succeeded: false };
            });
          },
      ),
    ],
    script: interrupting([{ op: "increment" }], null),
  },
];
