/**
 * Locks and elections. They follow the recipe of etcd's clients, so that both exclude each other:
 * a contender for `name` sets the key `name/LEASE`, and the oldest such key holds the lock. Each
 * waiter watches the key before its own, so a release wakes only the next. The fencing token is
 * the revision that created the key. Other keys under the name are never listed or changed.
 */
import { notFound } from "../../../model/errors";
import { isLockEntry } from "../../../model/lease";
import { SHORT_KEY_BYTES_MAX } from "../../../model/limits";
import type { LockEntry } from "../../../model/service-request";
import type { Operation } from "../../../model/txn";
import { type Key, leaseId, NO_LEASE, type Revision, revision } from "../../../model/types";
import type { WatchSink } from "../../../model/watch";
import type { Caller, Handlers } from "../caller";
import { acquireLock } from "./attempt";
import { readLockEntries, spanOfLock, toLockEntry, writeEntry } from "./queue";
import { currentLockQueue } from "./queue-cache";

export const lockHandlers: Handlers<
  "lock" | "lockQueue" | "unlock" | "unlockKey" | "proclaim" | "observe"
> = {
  /** `lock_held` has the outcome `unknown` if the lease may still be in the queue. */
  lock: acquireLock,

  lockQueue: async (caller, { name }) => (await readLockEntries(caller, name)).entries,

  unlock: (caller, request) => changeEntry(caller, request, deleteOperation),

  async unlockKey(caller, { key }) {
    const [, sign, digits] = /\/(-?)([1-9a-f][0-9a-f]{0,15})$/.exec(key) ?? [];
    if (digits === undefined || key.length > SHORT_KEY_BYTES_MAX) return null;
    const lease = leaseId(BigInt.asUintN(64, BigInt(`0x${digits}`) * (sign ? -1n : 1n)));
    const result = await writeEntry(caller, {
      compares: [{ key, end: null, target: "lease", relation: "equal", operand: lease }],
      success: [deleteOperation(key)],
      failure: [],
    });
    return result.revision;
  },

  proclaim: (caller, request) =>
    changeEntry(caller, request, (key) => ({
      op: "put",
      key,
      value: request.value,
      lease: null,
      wantsPrevious: false,
    })),

  async observe(caller, { from: resumeFrom, name, sink }) {
    const at = resumeFrom === undefined ? null : revision(resumeFrom - 1);
    const { entries, revision: readAt } = await readLockEntries(caller, name, at);
    const candidates = new Map(entries.map((entry) => [entry.key, entry]));
    let sent: LockEntry | null | undefined;
    /** Spares each observer a scan of all candidates whenever one of them joins or leaves. */
    let mayHaveChanged = true;
    const sendLeader = (revision: Revision) => {
      if (!mayHaveChanged) return true;
      mayHaveChanged = false;
      let leader: LockEntry | null = null;
      for (const one of candidates.values()) {
        if (leader === null || one.token < leader.token) leader = one;
      }
      if (leader === sent) return true;
      sent = leader;
      return sink({ kind: "leader", leader, revision });
    };
    const onMessage: WatchSink = (message) => {
      if (message.kind !== "changes") {
        const acceptsMore = message.kind === "end" || sendLeader(message.revision);
        return sink(message) && acceptsMore;
      }
      for (const { item, key } of message.changes) {
        mayHaveChanged ||=
          !sent || key === sent.key || (item !== null && item.createRevision <= sent.token);
        if (item === null || !isLockEntry(item)) candidates.delete(key);
        else candidates.set(key, toLockEntry(item));
      }
      return message.more || sendLeader(message.revision);
    };
    const spans = [spanOfLock(name)];
    const from = revision(readAt + 1);
    return caller.run({ kind: "watch", spans, from, wantsPrevious: false, sink: onMessage });
  },
};

const deleteOperation = (key: Key): Operation => ({
  op: "delete",
  key,
  end: null,
  wantsPrevious: false,
});

/** Runs an operation on the key of the holder or waiter with `token`. Throws `not_found`. */
async function changeEntry(
  caller: Caller,
  { name, token }: { readonly name: Key; readonly token: Revision },
  operationOn: (key: Key) => Operation,
): Promise<Revision> {
  const entry = (await currentLockQueue(caller, name)).withToken(token);
  if (entry === undefined) throw noSuchToken(token);
  const { key, lease = NO_LEASE } = entry;
  const result = await writeEntry(caller, {
    compares: [
      { key, end: null, target: "create", relation: "equal", operand: token },
      { key, end: null, target: "lease", relation: "equal", operand: lease },
    ],
    success: [operationOn(key)],
    failure: [],
  });
  if (!result.succeeded) throw noSuchToken(token);
  return result.revision;
}

const noSuchToken = (token: Revision) => notFound(`no holder or waiter has the token ${token}`);
