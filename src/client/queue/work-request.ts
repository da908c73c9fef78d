/** The one request of a worker, which ends attempts and claims jobs. */
import { utf8Length } from "../../base/bytes";
import type { Call, CallOptions } from "../http/call";
import { jsonRequest } from "../http/requests";
import { explainOldNode } from "../keys/old-nodes";
import { BATCHED_BYTES_MAX, BATCHED_LENGTH_MAX } from "../model/limits";
import { isWorkAnswer, type WorkAnswer } from "../model/responses";
import type { QueueRef } from "./requests";

/**
 * Sends `fields` with the JSON of each ending. It needs no idempotency key, because the tokens and
 * `after` make a repeat harmless.
 */
export async function sendWork(
  { calls, name }: QueueRef,
  fields: object,
  endings: readonly string[],
  options: CallOptions,
  onUnknownOutcome: () => void,
): Promise<WorkAnswer> {
  const members = JSON.stringify({ work: name, ...fields }).slice(1, -1);
  const line = `${members},"end":[${endings.join()}]`;
  const fitsBatch = line.length <= BATCHED_LENGTH_MAX || utf8Length(line) <= BATCHED_BYTES_MAX;
  const headers = { "content-type": "application/json" };
  const call: Call<WorkAnswer> = {
    retryPolicy: "repeatable",
    shape: isWorkAnswer,
    batched: { lane: "write", avoidsUrl: false, encode: () => (fitsBatch ? line : null) },
    send: (attempt) =>
      jsonRequest({ method: "POST", path: "/v1/jobs/work", headers, body: `{${line}}` })(attempt),
    onUnknownOutcome,
  };
  try {
    return (await calls.run(call, options)).data;
  } catch (error) {
    throw explainOldNode(calls, error);
  }
}
