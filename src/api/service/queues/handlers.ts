/** The requests on job queues. Adding, canceling and rescheduling are ordinary transactions. */
import { assert } from "../../../base/assert";
import { mayRead } from "../../../model/access";
import { asUnknown, invalidRequest, RequestError } from "../../../model/errors";
import { pausedKey } from "../../../model/queue/keys";
import { folderSpans } from "../../../model/queue/spans";
import {
  type Compare,
  type KeySpan,
  type Operation,
  queueSpan,
  type Txn,
} from "../../../model/txn";
import { type Key, NO_LEASE } from "../../../model/types";
import type { Caller, Handlers } from "../caller";
import { sessionExpired } from "../rejections";
import { waitHandlers } from "./waits";
import { workerHandlers } from "./workers";

const NONE: readonly never[] = [];

const isReadableBy = (caller: Caller) => (queue: Key) =>
  caller.checkPermission((account) => mayRead(account, queueSpan(queue))) === null;

const otherHandlers: Handlers<"queues" | "queueReport" | "pauseQueue" | "repeatAdd"> = {
  queues(caller, request, timeoutMs) {
    const isReadable = isReadableBy(caller);
    return caller.execute("queue" in request ? request : { ...request, isReadable }, timeoutMs);
  },

  queueReport: (caller, request, timeoutMs) =>
    caller.execute({ ...request, isReadable: isReadableBy(caller) }, timeoutMs),

  async pauseQueue(caller, { idempotencyKey, isPaused, queue }, timeoutMs) {
    const resume = {
      op: "delete",
      key: pausedKey(queue),
      end: null,
      wantsPrevious: false,
    } as const;
    const txn = isPaused ? pauseTxn(queue) : { compares: NONE, success: [resume], failure: NONE };
    const command = { op: "txn", idempotencyKey, ...txn } as const;
    const { changes, release } = await caller.run({ kind: "txn", command }, timeoutMs);
    release?.();
    if (isPaused && changes === 0) {
      throw invalidRequest(
        "there is no such queue, and its name is a prefix; pause each queue by its full name",
      );
    }
    const page = await caller
      .run({ kind: "queues", queue, countsOnly: false }, timeoutMs)
      .catch(throwAsUnknown);
    page.release?.();
    assert(
      page.queues[0] !== undefined,
      "a queue that is requested by its name is always reported",
    );
    return page.queues[0];
  },

  /**
   * Several calls have shared one write W, and one of them repeats its job without knowing the
   * others. W had a session's key, whose slot executes one command, whichever account sends it. So
   * the job is sent under that key:
   *
   *     the slot has executed      so                                     the repeat
   *     nothing, or this repeat    a late W gets a mismatch               is done
   *     W, which added its jobs    the cached result has a number each    reports its number
   *     anything else              W can never add a job                  uses a key of its own
   */
  async repeatAdd(caller, { idempotencyKey, index, job }, timeoutMs) {
    const add = async (key: string) => {
      const command = {
        op: "txn",
        idempotencyKey: key,
        compares: NONE,
        success: [job],
        failure: NONE,
      } as const;
      const result = await caller.run({ kind: "txn", command }, timeoutMs);
      return { ...result, isAdded: result.changes > 0 };
    };
    try {
      return await add(idempotencyKey);
    } catch (error) {
      if (!(error instanceof RequestError) || error.code !== "idempotency_mismatch") throw error;
    }
    const earlier = await caller
      .run({ kind: "sessionResult", idempotencyKey }, timeoutMs)
      .catch(throwAsUnknown);
    if (earlier === null) throw sessionExpired();
    const numbers = (earlier.kind === "txn" && earlier.returned) || NONE;
    if (numbers.length < 2) return add(`${idempotencyKey}#${index}`);
    if (index >= numbers.length)
      throw invalidRequest(`index: the write had ${numbers.length} jobs`);
    return { ...earlier, isAdded: numbers[index] !== 0 };
  },
};

export const queueHandlers = { ...otherHandlers, ...workerHandlers, ...waitHandlers };

/** For a read that follows a write, which may have been applied. */
function throwAsUnknown(error: unknown): never {
  throw error instanceof RequestError ? asUnknown(error) : error;
}

const isEmpty = ({ end, key }: KeySpan): Compare => ({
  key,
  end,
  target: "count",
  relation: "equal",
  operand: 0,
});

/** Pauses a queue, unless it has no keys and its name is evidently the prefix of other names. */
function pauseTxn(queue: Key): Txn {
  const value = { kind: "json", json: "true" } as const;
  const pause: Operation = {
    op: "put",
    key: pausedKey(queue),
    value,
    lease: NO_LEASE,
    wantsPrevious: false,
  };
  const ifUnused: Operation = {
    op: "txn",
    compares: [isEmpty(queueSpan(queue))],
    success: [pause],
    failure: NONE,
  };
  return {
    compares: folderSpans(queue).map(isEmpty),
    success: queue.endsWith("/") ? NONE : [ifUnused],
    failure: [pause],
  };
}
