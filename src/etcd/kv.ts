/** Keys and values: reads, writes, transactions and compaction. */
import { keyOfBytes } from "../model/key";
import type { Revision } from "../model/types";
import type { KeyService, WriteOptions } from "../service/keys";
import { type CallContext, type Calls, timeLeftMs } from "./calls";
import { asEtcd, etcdError } from "./errors";
import { fromEtcd, type Headers, NO_KEYS, spanOf, valueFrom } from "./mapping";
import type { Draft, Message } from "./protocol/messages";
import { assertRange, readingOf, selected } from "./range";
import { assertPut, byteLengthOf, readsPast, responsesOf, txnOf } from "./txn";

export const keyCalls = (keys: KeyService, headers: Headers) => {
  const calls = new KeyCalls(keys, headers);
  return {
    "/etcdserverpb.KV/Range": (request, context) => calls.range(request, context),
    "/etcdserverpb.KV/Put": (request, context) => calls.put(request, context),
    "/etcdserverpb.KV/DeleteRange": (request, context) => calls.delete(request, context),
    "/etcdserverpb.KV/Txn": (request, context) => calls.transact(request, context),
    "/etcdserverpb.KV/Compact": (request, context) => calls.compact(request, context),
  } satisfies Calls;
};

/** What `invalid_request` means of a read at a revision. */
const FUTURE_REVISION = { invalid_request: "futureRevision" } as const;

const NO_OPERATION: Message<"RequestOp"> = {
  request_range: null,
  request_put: null,
  request_delete_range: null,
  request_txn: null,
};

class KeyCalls {
  constructor(
    private readonly keys: KeyService,
    private readonly headers: Headers,
  ) {}

  async range(
    request: Message<"RangeRequest">,
    context: CallContext,
  ): Promise<Draft<"RangeResponse">> {
    assertRange(request);
    const isOfThePast = request.revision > 0;
    const present = {
      ...readingOf(request),
      consistency: request.serializable ? "stale" : "linearizable",
      timeoutMs: timeLeftMs(context),
    } as const;
    const read = this.keys.within(
      spanOf(request.key, request.range_end),
      isOfThePast ? { ...present, revision: fromEtcd(request.revision) } : present,
    );
    const found = await asEtcd(read, FUTURE_REVISION);
    const answer = selected(request, found);
    found.release?.();
    // A read in the past, too, tells the present revision.
    return { header: this.headers.at(isOfThePast ? undefined : found.revision), ...answer };
  }

  async put(request: Message<"PutRequest">, context: CallContext): Promise<Draft<"PutResponse">> {
    assertPut(request);
    const { ignore_lease, ignore_value, lease, prev_kv, value } = request;
    const isPlain = !ignore_lease && !ignore_value && lease === 0n && !prev_kv;
    // A transaction waits until a new cluster keeps history: clients read back to the first write.
    if (!isPlain || !this.keys.hasHistory) {
      const { header, responses } = await this.#do({ request_put: request }, context);
      return { header, prev_kv: responses?.[0]?.response_put?.prev_kv };
    }
    const key = keyOfBytes(request.key);
    const read = async () => ({ key, value: valueFrom(value) });
    const set = await asEtcd(this.keys.set(read, optionsOf(value.length, context)));
    return { header: this.headers.at(set.revision) };
  }

  async delete(
    request: Message<"DeleteRangeRequest">,
    context: CallContext,
  ): Promise<Draft<"DeleteRangeResponse">> {
    const answer = await this.#do({ request_delete_range: request }, context);
    const { deleted, prev_kvs } = answer.responses?.[0]?.response_delete_range ?? {};
    return { header: answer.header, deleted, prev_kvs };
  }

  async transact(
    request: Message<"TxnRequest">,
    context: CallContext,
  ): Promise<Draft<"TxnResponse">> {
    const txn = txnOf(request);
    const transacted = this.keys.transact(
      async () => txn,
      optionsOf(byteLengthOf(request), context),
    );
    const { release, results, revision, succeeded } = await asEtcd(
      transacted,
      readsPast(txn) ? FUTURE_REVISION : {},
    );
    release?.();
    // It is done, but what it has read is not known any more.
    if (results === null) throw etcdError("timeout");
    const chosen = succeeded ? request.success : request.failure;
    return {
      header: this.headers.at(revision),
      succeeded,
      responses: responsesOf(chosen, results, revision),
    };
  }

  /** `physical` needs no wait: memory is freed as further entries are applied. */
  async compact(
    { revision }: Message<"CompactionRequest">,
    context: CallContext,
  ): Promise<Draft<"CompactionResponse">> {
    const timeoutMs = timeLeftMs(context);
    const at = fromEtcd(Math.max(1, revision));
    // Here the same compaction may be repeated, with etcd the revision before must be there still.
    if (at > 0) await asEtcd(this.#assertKept(fromEtcd(revision - 1), timeoutMs), FUTURE_REVISION);
    const compacted = await asEtcd(this.keys.compact(at, timeoutMs), FUTURE_REVISION);
    return { header: this.headers.at(compacted.revision) };
  }

  /** Reads no key, but fails if the revision is compacted or to come. */
  #assertKept(revision: Revision, timeoutMs: number) {
    const options = { limit: 0, keysOnly: true, consistency: "linearizable" } as const;
    return this.keys.within(NO_KEYS, { ...options, revision, timeoutMs });
  }

  #do(operation: Partial<Message<"RequestOp">>, context: CallContext) {
    const success = [{ ...NO_OPERATION, ...operation }];
    return this.transact({ compare: [], success, failure: [] }, context);
  }
}

const optionsOf = (bodyBytes: number, context: CallContext): WriteOptions => ({
  condition: null,
  idempotencyKey: null,
  deadlineMs: performance.now() + timeLeftMs(context),
  bodyBytes,
  isAbandoned: () => context.signal.aborted,
});
