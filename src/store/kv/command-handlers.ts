/** What each command does to the state, once `CommandApplier` has decided to execute it. */

import type { Sliced } from "../../base/sliced";
import { AccessTable } from "../../model/access";
import type { Owner } from "../../model/account";
import { ALARMS_MAX, isSameAlarm } from "../../model/alarm";
import { isImported } from "../../model/cluster-id";
import type { Command, CommandResult } from "../../model/command";
import { sessionId } from "../../model/session";
import type { TxnRefusal } from "../../model/txn";
import { revision } from "../../model/types";
import { expireKeys } from "./key-expiry";
import type { KvState } from "./kv-state";
import { grant, renew, renewAll, revoke } from "./lease-commands";
import { releaseRemovedOwners } from "./removed-owners";
import { TxnApplier } from "./txn-applier";

/** A command's result, or the remaining work that leads to it. */
export type Execution<Result = CommandResult> = Result | Sliced<Result>;

/**
 * The kinds of result that each command can have. They are stored and sent between nodes, so those
 * that borrow the kind of another command must keep it.
 */
interface ResultKinds {
  txn: "txn" | "refused";
  compact: "compacted" | "refused";
  grant: "granted" | "refused";
  renew: "renewed";
  revoke: "revoked" | "refused";
  expireKeys: "revoked" | "refused";
  openSession: "sessionOpened" | "refused";
  evictResults: "compacted";
  access: "accessChanged" | "refused";
  alarm: "alarmSet" | "refused";
  raiseLevel: "levelRaised";
  finishRestore: "compacted" | "refused";
}

type ResultOfKind<Kind> = Extract<CommandResult, { kind: Kind }>;
type CommandOf<Op> = Extract<Command, { op: Op }>;

type Handlers = {
  readonly [Op in Command["op"]]: (
    state: KvState,
    command: CommandOf<Op>,
    owner: Owner,
  ) => Execution<ResultOfKind<ResultKinds[Op]>>;
};

const HANDLERS: Handlers = {
  *txn(state, command) {
    const { changes, path, refusal, returned } = yield* new TxnApplier(state).run(command);
    if (refusal !== null) return refuse(state, refusal);
    if (changes > 0) state.nextRevision();
    const result = { kind: "txn", path, changes, ...state.commitInfo } as const;
    return returned.length === 0 ? result : { ...result, returned };
  },

  compact(state, { revision: at }) {
    if (at > state.currentRevision) return refuse(state, "futureRevision");
    if (at < state.compactedRevision) return refuse(state, "compacted");
    state.compact(revision(at));
    return compacted(state);
  },

  grant(state, command, owner) {
    const lease = grant(state, command, owner);
    if (typeof lease === "string") return refuse(state, lease);
    return { kind: "granted", lease, ...state.commitInfo };
  },

  renew(state, command) {
    return { kind: "renewed", ttlsMs: renew(state, command), ...state.commitInfo };
  },

  *revoke(state, command) {
    const changes = yield* revoke(state, command);
    if (changes === null) return refuse(state, "leaseNotFound");
    if (changes > 0) state.nextRevision();
    return { kind: "revoked", changes, ...state.commitInfo };
  },

  *expireKeys(state, command) {
    const changes = yield* expireKeys(state, command);
    if (changes === 0) return refuse(state, "keyNotFound");
    state.nextRevision();
    return { kind: "revoked", changes, ...state.commitInfo };
  },

  openSession(state, { nonce }, owner) {
    const isOpen = state.sessions.open(sessionId(state.lastIndex, nonce), owner, state.lastTimeMs);
    if (!isOpen) return refuse(state, "tooManySessions");
    return { kind: "sessionOpened", ...state.commitInfo };
  },

  evictResults(state) {
    state.cachedResults.evictExpired(state.lastTimeMs, state.onResultEvicted);
    state.sessions.evictIdle(state.lastTimeMs);
    return compacted(state);
  },

  *access(state, { access, expectedIndex }) {
    if (expectedIndex !== state.access.index) return refuse(state, "accessChanged");
    const next = new AccessTable(state.lastIndex, access);
    yield* releaseRemovedOwners(state, next);
    state.setAccess(next);
    return { kind: "accessChanged", ...state.commitInfo };
  },

  alarm(state, { alarm, isActive }) {
    const others = state.alarms.filter((other) => !isSameAlarm(other, alarm));
    if (isActive && others.length >= ALARMS_MAX) return refuse(state, "tooManyAlarms");
    state.setAlarms(isActive ? [...others, alarm] : others);
    return { kind: "alarmSet", ...state.commitInfo };
  },

  raiseLevel(state, { level }) {
    state.raiseLevel(level);
    return { kind: "levelRaised", level: state.level, ...state.commitInfo };
  },

  /**
   * Takes effect once. Revisions of other restores of the backup then count as compacted. A state
   * from etcd keeps its revision instead. It had no cluster time, so its leases start now.
   */
  *finishRestore(state, command) {
    if (!state.isRestoring) return refuse(state, "forbidden");
    if (state.clusterId !== null && isImported(state.clusterId)) {
      yield* renewAll(state);
    } else {
      state.currentRevision = revision(Math.max(state.currentRevision, command.revision));
      state.beginHistory();
    }
    state.clusterId = command.clusterId;
    return compacted(state);
  },
};

/** Runs the handler of a command. `owner` will own a lease or session that it creates. */
export function handleCommand<Op extends Command["op"]>(
  state: KvState,
  command: CommandOf<Op> & { readonly op: Op },
  owner: Owner,
): Execution {
  const op: Op = command.op;
  return HANDLERS[op](state, command, owner);
}

/** The result of a command that has changed nothing. */
export function refuse(state: KvState, reason: TxnRefusal): ResultOfKind<"refused"> {
  return { kind: "refused", reason, ...state.commitInfo };
}

function compacted({ commitInfo, compactedRevision }: KvState): ResultOfKind<"compacted"> {
  return { kind: "compacted", compactedRevision, ...commitInfo };
}
