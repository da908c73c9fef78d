/**
 * The replicated state as this node's clients use it: changes go to the leader, reads are answered
 * from this node's copy, at the present or at a revision that is kept.
 */

import { encodeCommandOf } from "../codec/commands";
import { type AccessCommand, type AccessTable, ANONYMOUS } from "../model/access";
import {
  beforeWrite,
  compacted,
  invalidRevision,
  notEnabled,
  RequestError,
  shuttingDown,
} from "../model/errors";
import {
  byteLengthOf,
  isWriting,
  type KeySpan,
  namesLongLease,
  type SpanPart,
  type Txn,
} from "../model/txn";
import {
  type AccountId,
  type Command,
  type CommandResult,
  type Key,
  type LogIndex,
  NOBODY,
  type Revision,
} from "../model/types";
import { ACCESS_LEVEL, HISTORY_LEVEL, LONG_LEASE_LEVEL } from "../store/kv/kv-state";
import type {
  ChangesOptions,
  ListAnswer,
  ListOptions,
  NodeHandle,
  ReadContext,
  ReadOptions,
  TxnAnswer,
  TxnOptions,
} from "./node-handle";
import type { NodeSettings } from "./node-options";
import type { NodeParts } from "./node-parts";
import { ClientMemory, type Release } from "./requests/memory-budget";
import { promised, type Settle } from "./requests/request-queue";
import { formatNodes } from "./status/phrases";

/** How often a request looks whether the commands that it needs are in use. Units: ms. */
const LEVEL_POLL_MS = 20;

interface Lookup<Found> {
  /** Of the keys and values that `look` would read. Units: bytes. */
  byteLength(): number;
  look(): Found;
}

type SettleCommand = Settle<CommandResult>;

export class LocalState {
  protected readonly options: NodeSettings;
  protected readonly parts: NodeParts;
  protected readonly memory: ClientMemory;
  /** Looks whether the commands are in use for which a request waits. */
  readonly #awaitingLevel = new Set<() => void>();
  leaving = false;
  stopping = false;

  constructor(options: NodeSettings, parts: NodeParts) {
    this.options = options;
    this.parts = parts;
    this.memory = new ClientMemory({ ...options, deadlines: parts.deadlines });
  }

  get access(): AccessTable {
    return this.options.projection.access;
  }

  get hasHistory(): boolean {
    return this.options.projection.level >= HISTORY_LEVEL;
  }

  /** Has a command committed and applied. */
  submit(command: Command, timeoutMs: number, settle: SettleCommand, account = NOBODY): void {
    // A lease may be renewed twice.
    const isRepeatable = command.idempotencyKey !== null || command.op === "renew";
    // Below `ACCESS_LEVEL` there are no accounts, and members may not read an account's number.
    const isUnsigned = account === ANONYMOUS && this.options.projection.level < ACCESS_LEVEL;
    const bytes = encodeCommandOf(isUnsigned ? NOBODY : account, command);
    const { proposals } = this.parts;
    proposals.submit({ command: bytes, isRepeatable, isForwarded: false, timeoutMs, settle });
  }

  propose(command: Command, timeoutMs: number, account?: AccountId): Promise<CommandResult> {
    return promised((settle) => this.submit(command, timeoutMs, settle, account));
  }

  async changeAccess(
    command: AccessCommand,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    return this.propose(command, await this.enabled(ACCESS_LEVEL, timeoutMs), account);
  }

  onAccessChanged(listener: () => void): () => void {
    const { accessListeners } = this.parts.applier;
    accessListeners.add(listener);
    return () => accessListeners.delete(listener);
  }

  catchUp(timeoutMs: number): Promise<void> {
    return promised((settle) => this.whenReadable(timeoutMs, (end) => settle(end ?? undefined)));
  }

  /** Calls back once this node's copy is as new as the request. */
  whenReadable(timeoutMs: number, settle: (error: RequestError | null) => void): void {
    this.parts.reads.submit({
      timeoutMs,
      isForwarded: false,
      settle: (end) => settle(end instanceof RequestError ? end : null),
    });
  }

  /** How old this node's copy is at most, in ms; null where nobody knows. */
  stalenessMs(): number | null {
    return this.parts.rounds.stalenessMs(this.parts.applier.appliedIndex);
  }

  get(key: Key, options: ReadOptions): ReturnType<NodeHandle["get"]> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => projection.byteLengthOf(key, options.revision),
      look: () => ({ item: projection.get(key, options.revision) ?? null }),
    });
  }

  changesOf(key: Key, options: ChangesOptions): ReturnType<NodeHandle["changesOf"]> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => projection.byteLengthOfChanges(key, options),
      look: () => projection.changesOf(key, options),
    });
  }

  /** What a transaction reads is read here, as soon as this copy has come as far. */
  async transact(txn: Txn, options: TxnOptions): Promise<TxnAnswer> {
    const { limits, projection } = this.options;
    const { account, answerBytesMax: bytesMax, idempotencyKey } = options;
    const level = namesLongLease(txn) ? LONG_LEASE_LEVEL : HISTORY_LEVEL;
    const timeoutMs = await this.enabled(level, options.timeoutMs);
    const decide = (result: CommandResult): TxnAnswer => {
      const isReadable = result.kind === "txn" && projection.appliedIndex >= result.index;
      return { result, results: isReadable ? projection.resultsOf(txn, result, bytesMax) : null };
    };
    if (!isWriting(txn)) {
      const look = () => decide(projection.read(txn));
      // How much it answers is known once it is decided. A large answer waits without its data.
      let small: TxnAnswer | null = null;
      const byteLength = () => {
        const answer = look();
        const bytes = byteLengthOf(answer.results ?? []);
        small = bytes <= limits.smallBytesMax ? answer : null;
        return bytes;
      };
      const linearizable = { consistency: "linearizable", timeoutMs } as const;
      return this.read(linearizable, { byteLength, look: () => small ?? look() });
    }
    const command = { op: "txn", idempotencyKey, ...txn } as const;
    const result = await this.propose(command, timeoutMs, account);
    await this.#whenApplied(result.index, timeoutMs);
    return decide(result);
  }

  /** Waits, for a while at most, until this copy has come as far as an answer of the leader. */
  async #whenApplied(index: LogIndex, timeoutMs: number): Promise<void> {
    if (this.options.projection.appliedIndex >= index) return;
    await new Promise((resolve) => this.whenReadable(timeoutMs, resolve));
  }

  list(options: ListOptions): Promise<ListAnswer> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => projection.byteLengthOfList(options),
      look: () => projection.list(options),
    });
  }

  within(span: KeySpan, options: ReadOptions & SpanPart): ReturnType<NodeHandle["within"]> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => (options.keysOnly ? 0 : projection.byteLengthWithin(span, options)),
      look: () => projection.within(span, options),
    });
  }

  async compactHistory(
    revision: Revision,
    withinMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    const timeoutMs = await this.enabled(HISTORY_LEVEL, withinMs);
    const command = { op: "compact", idempotencyKey: null, revision } as const;
    const result = await this.propose(command, timeoutMs, account);
    if (result.kind !== "refused" || result.reason === "forbidden") return result;
    await this.#whenApplied(result.index, timeoutMs);
    const refusal = this.#refusalOf(revision);
    if (refusal === null) return result;
    throw beforeWrite(refusal);
  }

  protected read<T extends object>(
    options: ReadOptions,
    lookup: Lookup<T>,
  ): Promise<T & ReadContext> {
    const { clock, limits, projection } = this.options;
    const isStale = options.consistency === "stale";
    const dueMs = clock.nowMs() + options.timeoutMs;
    return promised((settle) => {
      const answer = (release?: Release) => {
        const refusal = this.#refusalOf(options.revision);
        if (refusal !== null) {
          release?.();
          settle(refusal);
          return;
        }
        const stalenessMs = isStale ? this.stalenessMs() : null;
        const revision = options.revision ?? projection.revision;
        settle({ ...lookup.look(), revision, stalenessMs, release });
      };
      const begin = (error: RequestError | null) => {
        if (error !== null) settle(error);
        else if (lookup.byteLength() <= limits.smallBytesMax) answer();
        else {
          this.memory.answers.acquire(lookup.byteLength, dueMs, (end) =>
            end instanceof RequestError ? settle(end) : answer(end),
          );
        }
      };
      if (isStale) begin(this.stopping ? shuttingDown(null) : null);
      else this.whenReadable(options.timeoutMs, begin);
    });
  }

  /** `whenEnabled` as a promise. */
  protected enabled(level: number, timeoutMs: number): Promise<number> {
    return promised((settle) => this.whenEnabled(level, timeoutMs, settle));
  }

  /**
   * Calls back with the time that is left once the commands of `level` are in use. A new cluster
   * takes a moment for that, and a node that starts has to read it in its log. Errors:
   * `not_enabled` while a member cannot apply them, and those of a read.
   */
  protected whenEnabled(level: number, timeoutMs: number, settle: Settle<number>): void {
    const { clock, projection } = this.options;
    const dueMs = clock.nowMs() + timeoutMs;
    const look = () => {
      this.#awaitingLevel.delete(look);
      const leftMs = dueMs - clock.nowMs();
      if (projection.level >= level) settle(leftMs);
      else if (this.stopping) settle(shuttingDown());
      else if (leftMs <= 0 || this.parts.upkeep.heldBackBy().length > 0) settle(this.notEnabled());
      else {
        this.#awaitingLevel.add(look);
        clock.setTimeout(() => this.#awaitingLevel.has(look) && look(), LEVEL_POLL_MS);
      }
    };
    if (projection.level >= level) settle(timeoutMs);
    else
      this.whenReadable(timeoutMs, (error) => {
        if (error === null) look();
        else settle(beforeWrite(error));
      });
  }

  /** Answers those who wait for commands to come into use: this node stops. */
  protected settleAwaitingLevel(): void {
    for (const look of this.#awaitingLevel) look();
  }

  private notEnabled(): RequestError {
    const members = this.parts.upkeep.heldBackBy();
    return notEnabled(
      members.length === 0
        ? "the cluster is about to enable this; send it again in a second"
        : `this needs a later version of Balsa on ${formatNodes(members)}`,
    );
  }

  /** An error for a revision that cannot be read. */
  #refusalOf(revision: Revision | null = null): RequestError | null {
    const { compactedRevision, revision: current } = this.options.projection;
    if (revision === null) return null;
    if (revision > current) return invalidRevision(revision, current);
    if (revision >= compactedRevision) return null;
    const detail = `revision ${revision} is compacted; the oldest that is kept is`;
    return compacted(`${detail} ${compactedRevision}`, compactedRevision);
  }
}
