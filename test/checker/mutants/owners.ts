/** Bugs in the ownership of leases and idempotency keys. */

import { decodeEntryAccount, decodeStoredEntryCommand } from "../../../src/codec/entries";
import { OWNER_LEVEL, REMOVED_OWNER_LEVEL } from "../../../src/model/levels";
import type { LogEntry } from "../../../src/model/types";
import type { CachedResult } from "../../../src/store/kv/cached-result";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { LOG_ORDER, RIGHTS } from "../check-names";
import type { AccountOperationKind, RightsChangeOptions } from "../workloads/account-holders";
import type { Mutant } from "./mutant";
import type { Script } from "./script";

const PREFIXES = { first: "acl/a", related: "acl/a", unrelated: "acl/b" };
type Who = keyof typeof PREFIXES;

/** Creates the three accounts, which then act one after the other on a key of their own. */
const inTurn = (...deeds: readonly (readonly [Who, AccountOperationKind])[]): Script => ({
  seedsMax: 1,
  play({ kit, run }) {
    kit.until(() => (kit.leader().running?.projection.level ?? 0) >= OWNER_LEVEL);
    for (const [holder, prefix] of Object.values(PREFIXES).entries()) {
      const rights = { read: [prefix], write: [prefix] };
      run.cluster.act(() => run.accountHolders.change(kit.leader(), { holder, rights }));
      kit.run(400);
    }
    for (const [who, kind] of deeds) {
      const holder = Object.keys(PREFIXES).indexOf(who);
      run.accountHolders.act(kit.leader(), { holder, kind, key: `${PREFIXES[who]}1`, other: "" });
      kit.run(400);
    }
  },
});

/** Replaces a method of one object while `work` runs. */
function replacing<Target extends object, Result>(
  target: Target,
  methods: Partial<Target>,
  work: () => Result,
): Result {
  Object.assign(target, methods);
  try {
    return work();
  } finally {
    for (const name of Object.keys(methods)) Reflect.deleteProperty(target, name);
  }
}

type Answers = readonly CachedResult[];

/** A state machine that sees the earlier uses of an idempotency key through `distort`. */
const distortingAnswers =
  (distort: (answers: Answers, name?: string) => Answers): NonNullable<Mutant["ports"]> =>
  (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override apply(entry: LogEntry) {
          const { cachedResults: answers } = this.state;
          const account =
            entry.kind === "command" ? this.access.get(decodeEntryAccount(entry)) : undefined;
          const original = answers.get.bind(answers);
          const get = (key: string) => {
            if (original(key).length > 0) countCall();
            return distort(original(key), account?.name);
          };
          return replacing(answers, { get }, () => super.apply(entry));
        }
      })(limits),
  });

/** A state machine that finds no owner of a lease when it applies one kind of command. */
const ignoringOwner =
  (op: string): NonNullable<Mutant["ports"]> =>
  (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override apply(entry: LogEntry) {
          const command = entry.kind === "command" ? decodeStoredEntryCommand(entry) : null;
          if (command?.op !== op) return super.apply(entry);
          const named = () => void countCall();
          return replacing(this.access, { named }, () => super.apply(entry));
        }
      })(limits),
  });

export const ownerMutants: readonly Mutant[] = [
  {
    id: "foreign-lease-revoked",
    bug: "An account revokes the lease of an unrelated account before it has keys.",
    source: "ours: a lease has an owner",
    caughtBy: [LOG_ORDER],
    ports: ignoringOwner("revoke"),
    script: inTurn(["first", "grant"], ["unrelated", "end"]),
  },
  {
    id: "foreign-lease-attached",
    bug: "An account attaches the first key to the lease of an unrelated account.",
    source: "ours: a lease has an owner",
    caughtBy: [LOG_ORDER],
    ports: ignoringOwner("txn"),
    script: inTurn(["first", "grant"], ["unrelated", "attach"]),
  },
  {
    id: "foreign-lease-renewed",
    bug: "A node renews a lease for an unrelated account, which the log cannot check.",
    source: "ours: renewals of many accounts share an entry",
    caughtBy: [RIGHTS],
    ports: (countCall) => ({
      changeActor({ parts: { reader } }) {
        const read = reader.lease.bind(reader);
        reader.lease = (request, context, done) =>
          read(request, context, (response) => {
            const { lease } = Object(response);
            if (lease) {
              countCall();
              lease.owner = null;
            }
            done(response);
          });
      },
    }),
    script: inTurn(["first", "grant"], ["unrelated", "renew"]),
  },
  {
    id: "idempotency-keys-shared",
    bug: "All accounts share idempotency keys, so one uses up the key of another.",
    source: "ours: an idempotency key has an owner",
    caughtBy: [LOG_ORDER],
    ports: distortingAnswers((answers) => answers.map((answer) => ({ ...answer, owner: null }))),
    script: inTurn(["unrelated", "retry"], ["first", "retry"]),
  },
  {
    id: "idempotency-keys-per-name",
    bug: "Idempotency keys are private to one name, so a retry after a change of token runs twice.",
    source: "ours: a token is replaced by adding an account with the same rights",
    caughtBy: [LOG_ORDER],
    ports: distortingAnswers((answers, name) =>
      answers.filter(({ owner }) => owner === null || owner === name),
    ),
    script: inTurn(["first", "retry"], ["related", "retry"]),
  },
  {
    id: "leases-outlive-account",
    bug: "The leases of an account without rights outlive it.",
    source: "ours: removing an account frees what it holds",
    caughtBy: [LOG_ORDER],
    ports: (countCall) => ({
      makeProjection: (limits) =>
        new (class extends KvProjection {
          override apply(entry: LogEntry) {
            const all = () => {
              countCall();
              return [];
            };
            return replacing(this.state.leases, { all }, () => super.apply(entry));
          }
        })(limits),
    }),
    script: {
      seedsMax: 1,
      play({ kit, run }) {
        const change = (rights: RightsChangeOptions["rights"]) => {
          run.cluster.act(() => run.accountHolders.change(kit.leader(), { holder: 0, rights }));
          kit.run(400);
        };
        kit.until(() => (kit.leader().running?.projection.level ?? 0) >= REMOVED_OWNER_LEVEL);
        change({ read: [], write: [] });
        run.accountHolders.act(kit.leader(), { holder: 0, kind: "grant", key: "", other: "" });
        kit.run(400);
        change(null);
        kit.run(4000);
      },
    },
  },
];
