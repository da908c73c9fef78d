/** Reads and writes of keys for every front end: checks, limits, deadlines and true outcomes. */
import type {
  ChangesOptions,
  ListOptions,
  NodeHandle,
  ReadOptions,
  TxnAnswer,
} from "../actors/node-handle";
import type { Condition, Decision } from "../model/command";
import { invalidRequest, RequestError, refused, timedOut } from "../model/errors";
import { keyOfText } from "../model/key";
import {
  IDEMPOTENCY_KEY_BYTES_MAX,
  LIST_BYTES_MAX,
  SMALL_BODY_BYTES_MAX,
  VALUE_BYTES_MAX,
} from "../model/limits";
import { isWriting, type KeySpan, type SpanPart, type Txn } from "../model/txn";
import type { Key, LeaseId, Revision, Value } from "../model/types";
import { decidedAs, preconditionFailed, type ResultOf } from "./decisions";
import { assertKeySize, assertPrefixSize, assertValueSize } from "./sizes";
import {
  type AnyOf,
  assertTxn,
  conditionalWrite,
  type KeyWrite,
  outcomeOfConditional,
} from "./txn";

/** What a write says besides its keys and values. */
export interface WriteOptions {
  readonly condition: Condition | AnyOf | null;
  readonly idempotencyKey: string | null;
  /** When its time is up, by the service's clock. */
  readonly deadlineMs: number;
  /** How much there is to read. A large write waits for memory first. */
  readonly bodyBytes: number;
  /** Whether its client has gone: then it is given up instead of being proposed after a wait. */
  readonly isAbandoned: () => boolean;
}

export interface KeyAndValue {
  readonly key: Key;
  readonly value: Value;
  /** The key ends with it. Without one the key is permanent, whatever it was before. */
  readonly lease?: LeaseId | undefined;
}

export interface PageOptions extends Omit<ListOptions, "bytesMax"> {
  readonly pagedAt: Revision | null;
}

type Applied = ResultOf<"set" | "deleted">;
type Written = Applied & { readonly key: Key };

/** Has what was read decided in the time that is left. */
type Propose<Content, Result> = (
  content: Content,
  timeoutMs: number,
  options: WriteOptions,
) => Promise<Result>;

/** What a front end's clients may send and get. Units: bytes. */
export interface KeyLimits {
  readonly valueBytesMax: number;
  /** Keys and values that a transaction answers. */
  readonly answerBytesMax: number;
}

/** What came of a transaction. */
export interface Transacted extends Decision, Pick<TxnAnswer, "release"> {
  readonly succeeded: boolean;
  /** null where they are too large, or not kept any more. */
  readonly results: TxnAnswer["results"];
}

/** One to 128 printable ASCII characters: what an HTTP header carries unchanged. */
export const IDEMPOTENCY_KEY_PATTERN = `^[\\x20-\\x7e]{1,${IDEMPOTENCY_KEY_BYTES_MAX}}$`;
const idempotencyKeyForm = new RegExp(IDEMPOTENCY_KEY_PATTERN);

/** **Errors**: `invalid_request`. */
export function assertIdempotencyKey(key: string | null): void {
  if (key === null || idempotencyKeyForm.test(key)) return;
  throw invalidRequest(
    `Idempotency-Key must have 1 to ${IDEMPOTENCY_KEY_BYTES_MAX} printable ASCII characters`,
  );
}

/** Every method's **Errors**: `RequestError`, with a true outcome. */
export class KeyService {
  constructor(
    private readonly node: NodeHandle,
    /** A monotonic clock in ms. */
    private readonly nowMs: () => number,
    private readonly limits: KeyLimits = {
      valueBytesMax: VALUE_BYTES_MAX,
      answerBytesMax: LIST_BYTES_MAX,
    },
  ) {}

  get(key: Key, options: ReadOptions): ReturnType<NodeHandle["get"]> {
    assertKeySize(key.length);
    return this.node.get(key, options);
  }

  /**
   * One page of keys; `more` says whether another follows. It is of the revision that the pages
   * before had, `pagedAt`, while that can be read.
   */
  async list({ pagedAt, ...wanted }: PageOptions): ReturnType<NodeHandle["list"]> {
    const options = { ...wanted, bytesMax: LIST_BYTES_MAX };
    if (pagedAt === null || options.revision !== undefined) return this.node.list(options);
    try {
      return await this.node.list({ ...options, revision: pagedAt });
    } catch (error) {
      // Compacted, or not reached yet by this node's copy, which a stale read does not wait for.
      const codes: readonly string[] = ["compacted", "invalid_request"];
      if (!(error instanceof RequestError && codes.includes(error.code))) throw error;
      return this.node.list(options);
    }
  }

  /** The first keys of a span, and how many it has in all. */
  within(span: KeySpan, options: ReadOptions & SpanPart): ReturnType<NodeHandle["within"]> {
    return this.node.within(span, options);
  }

  /** A page of a key's changes, newest first. */
  changesOf(
    key: Key,
    options: Omit<ChangesOptions, "bytesMax">,
  ): ReturnType<NodeHandle["changesOf"]> {
    assertKeySize(key.length);
    return this.node.changesOf(key, { ...options, bytesMax: LIST_BYTES_MAX });
  }

  /** Whether the pages of a list can be of one revision. */
  get hasHistory(): boolean {
    return this.node.hasHistory;
  }

  /** Sets the key and value that `read` gives. It is called once there is room for the write. */
  set(
    read: () => Promise<KeyAndValue>,
    options: WriteOptions,
  ): Promise<Decision & { readonly key: Key }> {
    return this.submit(read, this.proposeSet, options);
  }

  /** `deleted` is false where there was no such key. */
  async delete(
    key: Key,
    options: WriteOptions,
  ): Promise<Decision & { readonly key: Key; readonly deleted: boolean }> {
    assertKeySize(key.length);
    const read = async () => ({ op: "delete", key }) as const;
    const result = await this.submit(read, this.proposeWrite, options);
    return { ...result, deleted: result.kind === "deleted" && result.deleted };
  }

  /** Decides the transaction that `read` gives. It is called once there is room for a write. */
  transact(
    read: () => Promise<Txn>,
    options: WriteOptions,
  ): Promise<Transacted & { readonly txn: Txn }> {
    if (options.condition !== null) {
      throw invalidRequest("a transaction has its conditions in the body, not in a header");
    }
    const readChecked = async () => {
      const txn = await read();
      assertTxn(txn, this.limits.valueBytesMax);
      return txn;
    };
    const propose = async (txn: Txn, timeoutMs: number) => {
      const { idempotencyKey } = options;
      const { answerBytesMax } = this.limits;
      const answer = await this.node.transact(txn, { idempotencyKey, timeoutMs, answerBytesMax });
      const { release, result, results } = answer;
      const { index, path, revision, term } = decidedAs(["txn"], result);
      if (results === null && !isWriting(txn)) {
        throw refused("too_large", `the answer would have more than ${answerBytesMax} bytes`);
      }
      return { succeeded: path.startsWith("1"), results, revision, term, index, txn, release };
    };
    return this.submit(readChecked, propose, options);
  }

  /** Forgets what only reads before `revision` can see; answers the oldest that is kept. */
  async compact(revision: Revision, timeoutMs: number): Promise<ResultOf<"compacted">> {
    return decidedAs(["compacted"], await this.node.compactHistory(revision, timeoutMs));
  }

  private readonly proposeSet: Propose<KeyAndValue, Written> = (item, timeoutMs, options) => {
    const { key, lease, value } = item;
    assertKeySize(key.length);
    assertValueSize(value, this.limits.valueBytesMax);
    return this.proposeWrite({ op: "set", key, value, lease }, timeoutMs, options);
  };

  private readonly proposeWrite: Propose<KeyWrite, Written> = async (
    operation,
    timeoutMs,
    { condition, idempotencyKey },
  ) => {
    const { key } = operation;
    if (condition?.kind === "anyOf" || (operation.op === "set" && operation.lease)) {
      const txn = conditionalWrite(operation, condition);
      const answer = await this.node.transact(txn, { idempotencyKey, timeoutMs });
      return { ...writtenIf(operation, answer), key };
    }
    const command = { ...operation, condition, idempotencyKey };
    const result = await this.node.propose(command, timeoutMs);
    return { ...decidedAs(["set", "deleted"], result), key };
  };

  /**
   * Reads a write of any kind once there is room for it, and has `propose` decide it in the time
   * that is left.
   */
  private async submit<Content, Result>(
    read: () => Promise<Content>,
    propose: Propose<Content, Result>,
    options: WriteOptions,
  ): Promise<Result> {
    const { bodyBytes, idempotencyKey } = options;
    assertIdempotencyKey(idempotencyKey);
    const isLarge = bodyBytes > SMALL_BODY_BYTES_MAX;
    // For half of the time at most: what begins later could hardly be decided in time.
    const release = isLarge
      ? await this.node.awaitMemory(bodyBytes, this.timeLeftMs(options) / 2)
      : null;
    try {
      const isFull = !this.node.admitsWrites;
      if (isFull) await this.node.awaitAdmission(this.timeLeftMs(options));
      if ((isLarge || isFull) && options.isAbandoned()) {
        throw invalidRequest("the connection broke while the write waited");
      }
      const content = await read();
      const timeoutMs = this.timeLeftMs(options);
      // Proposed without time to be decided in, it would end with an unknown outcome.
      if (timeoutMs === 0) {
        throw timedOut("the write was not there within the timeout", "not_applied");
      }
      return await propose(content, timeoutMs, options);
    } finally {
      release?.();
    }
  }

  private timeLeftMs({ deadlineMs }: WriteOptions): number {
    return Math.max(0, deadlineMs - this.nowMs());
  }
}

/** The key whose bytes are `text` in UTF-8. **Errors**: `invalid_request` for its size. */
export function keyFromText(text: string): Key {
  // Counted first, because encoding megabytes would hold up all other requests.
  assertKeySize(Buffer.byteLength(text));
  return keyOfText(text);
}

/** Likewise for what keys may begin with, which may be empty. */
export function prefixFromText(text: string): Key {
  assertPrefixSize(Buffer.byteLength(text));
  return keyOfText(text);
}

/** What a write with a condition over several revisions did. **Errors**: as `decidedAs`. */
function writtenIf({ op }: KeyWrite, { result, results }: TxnAnswer): Applied {
  const { changes, index, path, revision, term } = decidedAs(["txn"], result);
  const { held, modRevision } = outcomeOfConditional(path, results);
  if (!held) throw preconditionFailed(modRevision);
  const decision = { revision, term, index };
  return op === "set"
    ? { kind: "set", ...decision }
    : { kind: "deleted", deleted: changes > 0, ...decision };
}
