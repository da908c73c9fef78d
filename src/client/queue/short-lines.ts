/**
 * Sends a queue's frequent transactions as cheaper lines of a batch, and in their general form
 * wherever that is impossible: alone, through a proxy that blocks batches, or to a node of 0.13.0.
 * Both forms are the same command, so the attempts of one call can differ in their form.
 */

import { type ExchangeLine, exchangeTxn } from "../../model/queue-exchange";
import type { Calls } from "../calls/calls";
import type { Call } from "../http/call";
import { toCall, txnOperation } from "../keys/key-operation";
import { BATCHED_LENGTH_MAX } from "../model/limits";
import { isTxnAnswer, type TxnAnswer } from "../model/responses";

interface ShortLine {
  /** Whether the node is expected to refuse it. */
  isMissing(): boolean;
  /** Returns its fields, or null if the call must go alone. */
  encode(): string | null;
  onRefused?(endpoint: string | null): void;
}

export function exchangeCall(calls: Calls, line: ExchangeLine, key: string): Call<TxnAnswer> {
  const general = () => toCall(txnOperation(exchangeTxn(line)), isTxnAnswer, key);
  return shortCall(key, general, {
    isMissing: () => calls.supportOf().exchanges.isMissing,
    encode() {
      const members = JSON.stringify(line).slice(1, -1);
      const fields = `${members},"idempotency_key":${JSON.stringify(key)}`;
      return fields.length > BATCHED_LENGTH_MAX ? null : fields;
    },
    onRefused: (endpoint) => calls.supportOf(endpoint).exchanges.record("refused"),
  });
}

/** Sends the transaction of `shared-adds.ts`, which needs no results of its operations. */
export function sharedAddCall(calls: Calls, txn: string, key: string): Call<TxnAnswer> {
  const general = () => toCall({ txn, isUnchecked: false, isShared: true }, isTxnAnswer, key);
  return shortCall(key, general, {
    // A refused trial would let later jobs overtake these.
    isMissing: () => calls.supportOf().announcement?.omitsResults !== true,
    encode() {
      const fields = general().batched?.encode() ?? null;
      return fields && `${fields},"omit_results":true`;
    },
  });
}

function shortCall(
  idempotencyKey: string,
  general: () => Call<TxnAnswer>,
  short: ShortLine,
): Call<TxnAnswer> {
  let state: "unsent" | "sent" | "refused" = "unsent";
  const encode = (): string | null => {
    if (state === "refused" || short.isMissing()) return general().batched?.encode() ?? null;
    const fields = short.encode();
    if (fields !== null) state = "sent";
    return fields;
  };
  return {
    retryPolicy: "repeatable",
    idempotencyKey,
    shape: isTxnAnswer,
    batched: { lane: "write", avoidsUrl: false, encode },
    send: (attempt) => general().send(attempt),
    // What is known of a node is outdated after a rollback, or behind a load balancer.
    fallBack({ code, facts }) {
      if (state !== "sent" || code !== "invalid_request") return false;
      state = "refused";
      short.onRefused?.(facts.endpoint);
      return true;
    },
  };
}
