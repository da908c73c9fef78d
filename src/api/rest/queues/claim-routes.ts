/** The routes of workers: one claims a job, and the others end or renew that claim. */
import type { Static, TSchema } from "@sinclair/typebox";
import { Elysia } from "elysia";
import { JsonPart } from "../../../base/json/parts";
import { invalidRequest } from "../../../model/errors";
import { retryPolicy } from "../../../model/queue/endings";
import type { EndClaimRequest, Ending, QueueResponses } from "../../../model/queue/requests";
import type { Release } from "../../../model/shares";
import type { StrictJson } from "../../../model/strict-json";
import type { Operation } from "../../../model/txn";
import { bodyReader } from "../http/bodies";
import {
  callOptions,
  readIdempotencyKey,
  readOptions,
  readWaitMs,
  requestState,
  type WriteRequest,
  writeOptions,
} from "../http/requests";
import { readDurationMs, readQueueName } from "../keys/job-operations";
import { resultsJson, valueMembers } from "../keys/json";
import { readThen, TXN_VALUE_LEVELS } from "../keys/txn-body";
import { TimeoutQuery } from "../request-schemas";
import { Problem } from "../schemas";
import { LINE_VALUE_LEVELS, readValue, readWorkLine, toFailure } from "./calls";
import { jobWriteProblems, type QueueRouteParts, tags } from "./job-routes";
import { attemptMembers, endedMembers, workJson } from "./json";
import {
  ClaimBody,
  ClaimQuery,
  CompleteBody,
  CompleteDescription,
  FailBody,
  ReleaseBody,
  RenewBody,
  WorkLine,
} from "./request-schemas";
import { ClaimAnswer, CompletedAnswer, EndedAnswer, RenewedClaimAnswer } from "./response-schemas";
import { formatClaim, parseClaim } from "./tokens";

const CLAIM_DESCRIPTION =
  "Starts an attempt of the first due job. A repeat with the same `Idempotency-Key` returns the " +
  "same job while that claim lasts. The claim also releases the jobs of dead workers.";
const claimProblems = { ...jobWriteProblems, 409: Problem };
const { 422: _, ...renewProblems } = claimProblems;

const endingRoute = <Body extends TSchema, Answer extends TSchema>(
  body: Body,
  answer: Answer,
  summary: string,
) => ({
  parse: "none" as const,
  body,
  query: TimeoutQuery,
  response: { 200: answer, ...claimProblems },
  detail: { summary, tags },
});

export const claimRoutes = (parts: QueueRouteParts) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .post(
      "/v1/jobs/claim",
      ({ credentials, query, request }) => claim(parts, { credentials, query, request }),
      {
        parse: "none",
        body: ClaimBody,
        query: ClaimQuery,
        response: { 200: ClaimAnswer, ...jobWriteProblems },
        detail: { summary: "Claim a job", description: CLAIM_DESCRIPTION, tags },
      },
    )
    .post(
      "/v1/jobs/complete",
      ({ credentials, query, request }) =>
        endClaim(parts, { credentials, query, request }, COMPLETE),
      {
        ...endingRoute(CompleteDescription, CompletedAnswer, "Complete a claimed job"),
        response: { 200: CompletedAnswer, ...claimProblems, 404: Problem },
      },
    )
    .post(
      "/v1/jobs/fail",
      ({ credentials, query, request }) => endClaim(parts, { credentials, query, request }, FAIL),
      endingRoute(FailBody, EndedAnswer, "Fail the attempt of a claimed job"),
    )
    .post(
      "/v1/jobs/release",
      ({ credentials, query, request }) =>
        endClaim(parts, { credentials, query, request }, RELEASE),
      endingRoute(ReleaseBody, EndedAnswer, "Return a claimed job without using an attempt"),
    )
    .post(
      "/v1/jobs/renew",
      ({ credentials, query, request }) => renew(parts, { credentials, query, request }),
      {
        ...endingRoute(RenewBody, RenewedClaimAnswer, "Restart the TTL of a claim"),
        response: { 200: RenewedClaimAnswer, ...renewProblems },
      },
    )
    .post(
      "/v1/jobs/work",
      ({ credentials, query, request }) => work(parts, { credentials, query, request }),
      {
        parse: "none",
        query: TimeoutQuery,
        detail: { hide: true },
      },
    );

const readClaimBody = bodyReader(ClaimBody);
const readRenewBody = bodyReader(RenewBody);
const readWorkBody = bodyReader(WorkLine, LINE_VALUE_LEVELS);

const optionalMs = (name: string, text: string | undefined): number | undefined =>
  text === undefined ? undefined : readDurationMs(name, text);

async function claim(
  { keepOpen, replies, service }: QueueRouteParts,
  { credentials, query, request }: WriteRequest & { readonly query: (typeof ClaimQuery)["static"] },
): Promise<Response> {
  const waitMs = readWaitMs(query.wait);
  const { body } = await readClaimBody(request, service.clock);
  const terms = {
    queue: readQueueName(body.queue),
    ttlMs: readDurationMs("ttl", body.ttl),
    retry: retryPolicy({
      maxAttempts: body.max_attempts,
      backoffMs: optionalMs("backoff", body.backoff),
      maxBackoffMs: optionalMs("max_backoff", body.max_backoff),
    }),
  };
  if (terms.ttlMs === 0) throw invalidRequest("ttl must be at least 1ms");
  if (waitMs > 0) keepOpen(request);
  const idempotencyKey = readIdempotencyKey(request);
  const response = await service.call(
    credentials,
    { kind: "claimJob", ...terms, waitMs, idempotencyKey },
    readOptions(query, request),
  );
  const { job } = response;
  if (job === null) return replies.json('{"job":null}', response);
  const claim = formatClaim({ ...terms, claim: job });
  const held = `"claim":"${claim}","expires_in_ms":${job.expiresInMs}`;
  return replies.jsonPieces(
    [`{"job":{${attemptMembers(job)},${valueMembers(job.value)},${held}}}`],
    response,
    service.clock,
  );
}

/** How a route reads its body. */
interface EndingForm<Schema extends TSchema> {
  readonly readBody: ReturnType<typeof bodyReader<Schema>>;
  readonly toEnding: (body: Static<Schema>, json: StrictJson) => Ending;
}

const COMPLETE: EndingForm<typeof CompleteBody> = {
  readBody: bodyReader(CompleteBody, TXN_VALUE_LEVELS, 0),
  toEnding(body, json) {
    const keepMs = optionalMs("keep", body.keep) ?? 0;
    const hasResult = body.result !== undefined;
    if (hasResult && keepMs === 0) throw invalidRequest('result needs keep, such as "keep":"1h"');
    if (!hasResult && body.encoding) throw invalidRequest("encoding needs a result");
    const result = hasResult ? readValue("result", body, () => new JsonPart(json)) : null;
    return { outcome: "completed", keepMs, result, resultError: null };
  },
};
const FAIL: EndingForm<typeof FailBody> = {
  readBody: bodyReader(FailBody),
  toEnding: (body) => toFailure(body, optionalMs("delay", body.delay) ?? null),
};
const RELEASE: EndingForm<typeof ReleaseBody> = {
  readBody: bodyReader(ReleaseBody),
  toEnding: ({ delay }) => ({ outcome: "released", delayMs: optionalMs("delay", delay) ?? 0 }),
};

async function endClaim<Schema extends typeof CompleteBody | typeof FailBody | typeof ReleaseBody>(
  { replies, service }: QueueRouteParts,
  write: WriteRequest,
  { readBody, toEnding }: EndingForm<Schema>,
): Promise<Response> {
  const idempotencyKey = readIdempotencyKey(write.request);
  let operations: readonly Operation[] | undefined;
  const read = async (memory?: Release): Promise<EndClaimRequest> => {
    const { body, json } = await readBody(write.request, service.clock, memory);
    const { claim: held, queue, retry } = parseClaim(body.claim);
    const seed = () => idempotencyKey ?? service.uniqueId();
    if ("then" in body)
      operations = readThen(
        { parsed: body, source: new JsonPart(json) },
        service.limits.txnOperationsMax,
        seed,
      );
    return {
      kind: "endClaim",
      queue,
      claim: held,
      retry,
      ending: toEnding(body, json),
      operations: operations ?? [],
      idempotencyKey,
    };
  };
  const options = { ...writeOptions(write), countsResponse: true };
  const response = await service.call(
    write.credentials,
    { kind: "endClaim", use: "writesKeys", read },
    options,
  );
  return replies.jsonPieces(endedJson(response, operations), response, service.clock);
}

function* endedJson(
  response: QueueResponses["endClaim"],
  operations: readonly Operation[] | undefined,
): Generator<string> {
  yield `{${endedMembers(response)}`;
  if (operations !== undefined) {
    yield ',"results":';
    yield* response.results === null ? ["null"] : resultsJson(operations, response.results);
  }
  yield "}";
}

async function renew(
  { replies, service }: QueueRouteParts,
  { credentials, query, request }: WriteRequest,
): Promise<Response> {
  const {
    claim: held,
    queue,
    ttlMs,
  } = parseClaim((await readRenewBody(request, service.clock)).body.claim);
  await service.call(
    credentials,
    { kind: "renewClaim", queue, claim: held, ttlMs },
    callOptions(query),
  );
  return replies.json(`{"ttl_ms":${ttlMs}}`);
}

async function work({ replies, service }: QueueRouteParts, write: WriteRequest): Promise<Response> {
  const read = async (memory?: Release) => {
    const { body, json } = await readWorkBody(write.request, service.clock, memory);
    return readWorkLine(body, json);
  };
  const options = { ...writeOptions(write), countsResponse: true };
  const response = await service.call(
    write.credentials,
    { kind: "work", use: "writesKeys", read },
    options,
  );
  return replies.jsonPieces(workJson(response), response, service.clock);
}
