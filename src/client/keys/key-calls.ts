/** Sends the calls on keys, each in its turn and each write exactly once. */
import type { IdempotentOptions } from "../arguments/options";
import type { Calls } from "../calls/calls";
import { PerRequest } from "../calls/per-request";
import type { KeyedCall, Sessions } from "../calls/sessions";
import type { Call, CallOptions } from "../http/call";
import { clientError, contextWithoutAttempt } from "../http/error-mapping";
import type { Shape } from "../model/checks";
import { type ClientError, isClientError } from "../model/errors";
import { isTxnAnswer } from "../model/responses";
import type { StaleRead } from "../model/results";
import { decodeItem, type JsonText } from "../model/values";
import { type Access, keyAccess } from "../order/call-index";
import { Order, type Turn } from "../order/order";
import { type KeyOperation, lineLength, toCall, txnOperation } from "./key-operation";
import { readKey } from "./revision-reader";
import { type Txn, txnAccesses } from "./txn";

interface ReadBounds extends CallOptions {
  readonly consistency?: "linearizable" | "stale" | undefined;
  readonly revision?: number | undefined;
}

/** Stale reads and reads of the past take no turn. */
const isOrdered = ({ consistency, revision }: ReadBounds): boolean =>
  consistency !== "stale" && revision === undefined;

/** Whether the log may have applied a failed read's entry, which releases the later writes. */
const mayBeApplied = ({ code, facts }: ClientError): boolean =>
  facts.outcome === "unknown" || ["compacted", "too_large", "corrupt_alarm"].includes(code);

export class KeyCalls {
  private readonly orders: PerRequest<Order>;

  constructor(
    calls: Calls,
    private readonly sessions: Sessions,
  ) {
    this.orders = new PerRequest(calls.runtime, () => new Order(calls));
  }

  /** The order in which a call that is made now takes its turn. */
  get order(): Order {
    return this.orders.current;
  }

  /** Runs `send`, which reads `accesses`, with the time that is left after waiting. */
  async read<Options extends ReadBounds, Result>(
    accesses: readonly Access[],
    options: Options,
    send: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    if (!isOrdered(options)) return send(options);
    const { order } = this;
    const turn = order.enter(accesses, options);
    try {
      const waited = order.waitToSend(turn);
      return await send(waited === true ? options : order.resume(turn, await waited, options));
    } finally {
      order.leave(turn);
    }
  }

  /** Reads a key. Between two writes of it, the read goes through the log with them. */
  async get(key: string, options: ReadBounds): Promise<StaleRead> {
    const { order } = this;
    if (options.revision !== undefined) return readKey(order.calls, key, "linearizable", options);
    const turn = order.enter([keyAccess(key)], options);
    const operation = () => txnOperation({ then: [{ get: key }] });
    turn.measure = () => lineLength(operation());
    try {
      for (let left = options; ; left = order.resume(turn, true, options)) {
        const waited = order.waitToSend(turn);
        if (waited !== true) left = order.resume(turn, await waited, options);
        if (turn.previous === null) return await readKey(order.calls, key, "linearizable", left);
        const bounds = { signal: left.signal, timeoutMs: left.timeoutMs };
        const sent = this.send(operation(), isTxnAnswer, bounds, turn);
        const response = await sent.catch((error) => this.nullIfRefused(error));
        const { item } = response?.results?.[0] ?? {};
        if (item !== undefined) return { item: item && decodeItem(item), staleness_ms: null };
        turn.measure = null;
      }
    } finally {
      order.leave(turn);
    }
  }

  /**
   * The log can refuse what a read may do, for example when the disks are full. But if it may have
   * executed the read, it may have executed later writes too, which another read would see.
   */
  private nullIfRefused(error: unknown): null {
    if (!isClientError(error) || !mayBeApplied(error)) return null;
    const context = contextWithoutAttempt(this.order.calls.endpoints.current);
    const retryable = error.code !== "aborted";
    const detail = `a read between two writes got no result: ${error.facts.detail}`;
    const details = { detail, outcome: "not_applied", retryable } as const;
    throw clientError(retryable ? "timeout" : "aborted", context, details);
  }

  /** Sends a write in its turn, which it takes before it waits for `validate`. */
  async write<Data>(
    operation: KeyOperation,
    accesses: readonly Access[],
    shape: Shape<Data>,
    options: IdempotentOptions,
    validate?: () => Promise<unknown>,
  ): Promise<Data> {
    const { order } = this;
    // The calls that a schema makes at once thus come before this one, and do not wait for it.
    const validating = validate?.();
    // `enter` can throw before it is awaited.
    validating?.catch(() => {});
    const turn = order.enter(accesses, options);
    // The result of the caller's own key may be an old one, which proves nothing about its chain.
    if ((options.idempotencyKey ?? null) === null) turn.measure = () => lineLength(operation);
    try {
      if (validating !== undefined) await order.waitForSchemas(turn, validating);
      const waited = order.waitToSend(turn);
      const left = waited === true ? options : order.resume(turn, await waited, options);
      return await this.send(operation, shape, left, turn);
    } finally {
      order.leave(turn);
    }
  }

  /** Sends a transaction with full keys in its turn. */
  txn(txn: Txn | JsonText, options: IdempotentOptions, validate?: () => Promise<unknown>) {
    return this.write(txnOperation(txn), txnAccesses(txn), isTxnAnswer, options, validate);
  }

  /** Sends a write at once. Without `turn`, it is part of a larger call or needs no order. */
  send<Data>(
    operation: KeyOperation,
    shape: Shape<Data>,
    options: IdempotentOptions,
    turn?: Turn,
  ): Promise<Data> {
    const keyedCall: KeyedCall<Data> = (idempotencyKey) => {
      const call = toCall(operation, shape, idempotencyKey);
      return turn === undefined ? call : this.inChain(call, turn);
    };
    return this.sessions.write(keyedCall, options, turn?.isWrite === false);
  }

  /** Makes a call name the one before it in its chain, and wait again if that one is missing. */
  private inChain<Data>(call: Call<Data>, turn: Turn): Call<Data> {
    const { batched, idempotencyKey, retryPolicy, shape } = call;
    if (batched === undefined || idempotencyKey === undefined) return call;
    const { order } = turn;
    turn.ticket.idempotencyKey = idempotencyKey;
    const closeChain = () => {
      if (turn.chain !== null) turn.chain.isOpen = false;
    };
    const encode = () => {
      closeChain();
      const line = batched.encode();
      if (line === null || turn.previous === null) return line;
      const after = turn.previous.idempotencyKey;
      return after && `${line},"after":"${after}"`;
    };
    const send: Call<Data>["send"] = (attempt) => {
      closeChain();
      if (turn.previous !== null) throw new Error("only a batch can order it");
      return call.send(attempt);
    };
    const waitIfEarly: Call<Data>["waitIfEarly"] = (failure, deadline) => {
      if (turn.previous === null) return null;
      const { detail, endpoint } = failure.facts;
      const isInvalid = isClientError(failure, "invalid_request");
      const isUnsupported = failure.code === "not_enabled" || (isInvalid && /after: /.test(detail));
      if (isUnsupported) order.calls.supportOf(endpoint).orderedWrites.record("refused");
      else if (failure.code !== "out_of_order" && !(isInvalid && endpoint === null)) return null;
      return order.waitToSend(turn, deadline);
    };
    const { lane, avoidsUrl } = batched;
    // Spreading `call` would take much longer.
    const ordered = { lane, avoidsUrl, encode };
    return { retryPolicy, idempotencyKey, shape, batched: ordered, send, waitIfEarly };
  }
}
