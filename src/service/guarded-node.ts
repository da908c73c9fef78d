/**
 * A node as one account may use it. Here stands which right each call needs, for every front end.
 *
 * Writes are judged again where they are applied (`store/access-fold.ts`), changes of members and
 * leader by the leader (`actors/requests/operator-rights.ts`), and reads once this node's copy is
 * as new as the request: so a right that was revoked allows none of them.
 */

import {
  type Backup,
  type ChangeAnswer,
  type ChangesOptions,
  type ClusterStatus,
  type Holdings,
  type ListOptions,
  type LogPage,
  type Members,
  type Metric,
  type NodeHandle,
  type NodeVitals,
  type ReadContext,
  type ReadOptions,
  readTimeoutMs,
  type TxnAnswer,
  type TxnOptions,
} from "../actors/node-handle";
import { ANONYMOUS, mayChange, mayRead } from "../model/access";
import type { Account, ReadAccess } from "../model/account";
import type {
  AccessCommand,
  CommandResult,
  GrantCommand,
  KeyCommand,
  RevokeCommand,
} from "../model/command";
import { beforeWrite, forbidden, type RequestError, unauthenticated } from "../model/errors";
import type { LeaseDetail, LeaseRange, LeaseStatus, RenewalOptions } from "../model/lease";
import { LEASE_KEYS_SHOWN } from "../model/limits";
import { isWriting, type KeySpan, type SpanPart, spanOfPrefix, type Txn } from "../model/txn";
import type {
  AccountId,
  Address,
  Key,
  LeaseId,
  LogIndex,
  MembershipChange,
  NodeId,
  Revision,
  SnapshotInfo,
} from "../model/types";
import type { Watch, WatchRequest, WatchSink } from "../model/watch";
import {
  administers,
  isAnyone,
  type Judge,
  operates,
  proposes,
  reads,
  readsAll,
  seesAll,
} from "./judges";

/** What is to be done to accounts, in the words of the audit log. */
export interface AccountChange {
  readonly action: string;
  readonly of: readonly string[];
}

const ALL = Number.POSITIVE_INFINITY;
/** How long a call that this copy refuses may wait for a newer one. Units: ms. */
const CATCH_UP_MS = 1000;

export class GuardedNode implements NodeHandle {
  constructor(
    protected readonly node: NodeHandle,
    private readonly account: AccountId,
    readonly isExpired: (account: Account) => boolean,
  ) {}

  /** Why the account may not do it as things stand; null where it may, or nobody needs a right. */
  refusal(isEnough: Judge): RequestError | null {
    const { access } = this.node;
    if (!access.isEnabled) return null;
    const account = access.get(this.account);
    if (account === undefined || this.isExpired(account)) return unauthenticated();
    return isEnough(account) ? null : forbidden(`account ${account.name}`);
  }

  // These need no right: they reveal no keys or values.
  get access() {
    return this.node.access;
  }
  get leaderJudgesOperators(): boolean {
    return this.node.leaderJudgesOperators;
  }
  get peerSessionKeys(): readonly (string | null)[] {
    return this.node.peerSessionKeys;
  }
  get hasHistory(): boolean {
    return this.node.hasHistory;
  }
  get admitsWrites(): boolean {
    return this.node.admitsWrites;
  }
  get leaving(): boolean {
    return this.node.leaving;
  }
  get stopping(): boolean {
    return this.node.stopping;
  }
  get electionTimeoutMs(): number {
    return this.node.electionTimeoutMs;
  }
  get isCaughtUp(): boolean {
    return this.node.isCaughtUp;
  }
  vitals(): NodeVitals {
    return this.node.vitals();
  }
  holdings(): Holdings {
    return this.node.holdings();
  }
  unreadiness(): string | null {
    return this.node.unreadiness();
  }
  metrics(): readonly Metric[] {
    return this.node.metrics();
  }
  announcedApiAddresses(): readonly Address[] {
    return this.node.announcedApiAddresses();
  }
  catchUp(timeoutMs: number): Promise<void> {
    return this.node.catchUp(timeoutMs);
  }
  onAccessChanged(listener: () => void): () => void {
    return this.node.onAccessChanged(listener);
  }
  awaitAdmission(timeoutMs: number): Promise<void> {
    return this.node.awaitAdmission(timeoutMs);
  }
  awaitMemory(bytes: number, timeoutMs: number): Promise<() => void> {
    return this.node.awaitMemory(bytes, timeoutMs);
  }

  // Any account may see the cluster.
  status(timeoutMs: number): Promise<ClusterStatus> {
    return this.#when(isAnyone, timeoutMs, () => this.node.status(timeoutMs));
  }
  members(timeoutMs: number): Promise<Members> {
    return this.#when(isAnyone, timeoutMs, () => this.node.members(timeoutMs));
  }
  memberSettled(id: NodeId, timeoutMs: number): Promise<boolean> {
    return this.#when(isAnyone, timeoutMs, () => this.node.memberSettled(id, timeoutMs));
  }

  // Reads of keys.
  get(key: Key, options: ReadOptions): ReturnType<NodeHandle["get"]> {
    return this.#read(reads({ key, end: null }), options, () => this.node.get(key, options));
  }
  list(options: ListOptions): ReturnType<NodeHandle["list"]> {
    return this.#read(reads(spanOfPrefix(options.prefix)), options, () => this.node.list(options));
  }
  within(span: KeySpan, options: ReadOptions & SpanPart): ReturnType<NodeHandle["within"]> {
    return this.#read(reads(span), options, () => this.node.within(span, options));
  }
  changesOf(key: Key, options: ChangesOptions): ReturnType<NodeHandle["changesOf"]> {
    return this.#read(reads({ key, end: null }), options, () => this.node.changesOf(key, options));
  }
  async watch(request: WatchRequest, timeoutMs: number, sink: WatchSink): Promise<Watch> {
    const isEnough: Judge = (account) => request.spans.every((span) => mayRead(account, span));
    let stopLooking = () => {};
    const hear: WatchSink = (message) => {
      if (message.kind === "end") stopLooking();
      // This node may have learnt just now that the right has ended: `whileAllowed` tells the sink.
      else if (this.refusal(isEnough) !== null) return true;
      return sink(message);
    };
    const start = () => this.node.watch(request, timeoutMs, hear);
    const watch = await this.#when(isEnough, timeoutMs, start);
    stopLooking = this.whileAllowed(isEnough, () => {
      watch.cancel();
      sink({ kind: "end", reason: "forbidden" });
    });
    return {
      resume: () => watch.resume(),
      tellProgress: () => watch.tellProgress(),
      cancel: () => {
        stopLooking();
        watch.cancel();
      },
    };
  }

  // Writes of keys.
  propose(command: KeyCommand, timeoutMs: number): Promise<CommandResult> {
    return this.#when(proposes(command), timeoutMs, () =>
      this.node.propose(command, timeoutMs, this.account),
    );
  }
  transact(txn: Txn, options: TxnOptions): Promise<TxnAnswer> {
    const isEnough = proposes({ op: "txn", idempotencyKey: null, ...txn });
    const act = () => this.node.transact(txn, { ...options, account: this.account });
    return isWriting(txn)
      ? this.#when(isEnough, options.timeoutMs, act)
      : this.#read(isEnough, options, act);
  }

  // Leases are for those who may change their keys.
  changeLease(command: GrantCommand | RevokeCommand, timeoutMs: number): Promise<CommandResult> {
    return this.#when(proposes(command), timeoutMs, () =>
      this.node.changeLease(command, timeoutMs, this.account),
    );
  }
  async renewLeases(
    leases: readonly LeaseId[],
    renewal: RenewalOptions,
  ): Promise<readonly number[]> {
    if (!this.node.access.isEnabled) {
      // This copy may be too old to know that accounts are needed, so the log decides that.
      const ttlsMs = await this.node.renewLeases(leases, { ...renewal, isAnonymous: true });
      if (ttlsMs.length === leases.length) return ttlsMs;
    }
    const options = { ...renewal, consistency: "linearizable", keysMax: ALL } as const;
    const shown = await Promise.all(leases.map((id) => this.node.lease(id, options)));
    const isOf = (account: Account, { keys }: LeaseStatus) =>
      keys.length === 0 || keys.some((key) => mayChange(account, one(key)));
    this.assertAllowed((account) => shown.every(({ lease }) => !lease || isOf(account, lease)));
    return this.node.renewLeases(leases, renewal);
  }
  async lease(id: LeaseId, options: ReadOptions & LeaseDetail): ReturnType<NodeHandle["lease"]> {
    // How many of the keys the account may know of is known only once all are there.
    const all = { ...options, keysMax: ALL };
    const detail = this.refusal(readsAll) === null ? options : all;
    const answer = await this.#read(isAnyone, options, () => this.node.lease(id, detail));
    return { ...answer, lease: answer.lease && this.#visible(answer.lease, options.keysMax) };
  }
  async leases(range: LeaseRange, options: ReadOptions): ReturnType<NodeHandle["leases"]> {
    const answer = await this.#read(operates, options, () => this.node.leases(range, options));
    return { ...answer, leases: answer.leases.map((lease) => this.#visible(lease)) };
  }

  // What operators do. A request without an account would pass as a node's own.
  get #operator(): AccountId {
    return this.account || ANONYMOUS;
  }
  compactHistory(revision: Revision, timeoutMs: number): Promise<CommandResult> {
    const compact = () => this.node.compactHistory(revision, timeoutMs, this.#operator);
    return this.#when(operates, timeoutMs, compact);
  }
  takeSnapshot(timeoutMs: number): Promise<SnapshotInfo> {
    return this.#when(operates, timeoutMs, () => this.node.takeSnapshot(timeoutMs));
  }
  changeMembers(change: MembershipChange, timeoutMs: number): Promise<ChangeAnswer> {
    const act = () => this.node.changeMembers(change, timeoutMs, this.#operator);
    return this.#askLeader(timeoutMs, act);
  }
  transferLeadership(to: NodeId | null, timeoutMs: number): Promise<NodeId> {
    const transfer = () => this.node.transferLeadership(to, timeoutMs, this.#operator);
    return this.#askLeader(timeoutMs, transfer);
  }
  backup(timeoutMs: number): Promise<Backup> {
    return this.#read(seesAll, { timeoutMs }, () => this.node.backup(timeoutMs));
  }
  log(from: LogIndex | null, limit: number): LogPage {
    this.assertAllowed(seesAll);
    return this.node.log(from, limit);
  }
  /** It confirms a guess of what a key holds. */
  contentHash(): string {
    this.assertAllowed(seesAll);
    return this.node.contentHash();
  }
  /** The account that the calls are judged by, if there is one. */
  get ownAccount(): Account | undefined {
    return this.node.access.get(this.account);
  }
  /** All accounts, as new as the call. `AuditedNode` records a `_change` that is refused here. */
  async readAccess(timeoutMs: number, _change?: AccountChange): Promise<ReadAccess> {
    await this.#assertNow(administers, timeoutMs);
    const { access, index } = this.node.access;
    return { ...access, basis: index };
  }
  changeAccess(command: AccessCommand, timeoutMs: number): Promise<CommandResult> {
    return this.#when(proposes(command), timeoutMs, () =>
      this.node.changeAccess(command, timeoutMs, this.account),
    );
  }

  /** Calls `end` once the account is none any more; returns how to stop that. */
  readonly whileKnown = (end: () => void): (() => void) => this.whileAllowed(isAnyone, end);

  /** Calls `end` once, as soon as the rights are not enough any more; returns how to stop that. */
  whileAllowed(isEnough: Judge, end: () => void): () => void {
    const look = () => {
      if (this.refusal(isEnough) === null) return;
      stop();
      end();
    };
    const account = this.ownAccount;
    const expiresMs = account?.proof.kind === "token" ? account.proof.expiresMs : null;
    const timer = expiresMs === null ? null : setInterval(look, EXPIRY_LOOK_MS);
    const forget = this.node.onAccessChanged(look);
    const stop = () => {
      forget();
      if (timer !== null) clearInterval(timer);
    };
    look();
    return stop;
  }

  /** Tells and counts of a lease's keys only those that the account may read. */
  #visible(lease: LeaseStatus, keysMax = LEASE_KEYS_SHOWN): LeaseStatus {
    if (this.refusal(readsAll) === null) return lease;
    const keys = lease.keys.filter((key) => this.refusal(reads(one(key))) === null);
    return { ...lease, keys: keys.slice(0, keysMax), keyCount: keys.length };
  }

  /** Acts if the rights are enough. One may be newer than this copy, which then catches up. */
  #when<Result>(isEnough: Judge, timeoutMs: number, act: () => Promise<Result>): Promise<Result> {
    if (this.refusal(isEnough) === null) return act();
    return this.#assertNow(isEnough, timeoutMs).then(act);
  }

  /** Catches up and checks the right here, unless the leader is known to check it. */
  #askLeader<Result>(timeoutMs: number, act: () => Promise<Result>): Promise<Result> {
    if (this.leaderJudgesOperators) return this.#when(operates, timeoutMs, act);
    return this.#assertNow(operates, timeoutMs).then(act);
  }

  /** Judges by a copy that is as new as the call. An old one may not even know of accounts. */
  async #assertNow(isEnough: Judge, timeoutMs: number): Promise<void> {
    const refusedMs = Math.min(timeoutMs, readTimeoutMs(this.node, CATCH_UP_MS));
    const waitMs = this.refusal(isEnough) === null ? timeoutMs : refusedMs;
    const failure = await this.node.catchUp(waitMs).then(() => null, beforeWrite);
    if (failure !== null) throw failure;
    this.assertAllowed(isEnough);
  }

  /** **Errors**: that of `refusal`. */
  assertAllowed(isEnough: Judge): void {
    const refusal = this.refusal(isEnough);
    if (refusal !== null) throw refusal;
  }

  /** Judges once more when the answer is there: by then this copy is as new as the request. */
  #read<Answer extends Pick<ReadContext, "release">>(
    isEnough: Judge,
    { timeoutMs }: { readonly timeoutMs: number },
    look: () => Promise<Answer>,
  ): Promise<Answer> {
    return this.#when(isEnough, timeoutMs, look).then((answer) => {
      const refusal = this.refusal(isEnough);
      if (refusal === null) return answer;
      answer.release?.();
      throw refusal;
    });
  }
}

/** How soon a stream ends whose token has expired. */
const EXPIRY_LOOK_MS = 500;

const one = (key: Key) => ({ key, end: null });
