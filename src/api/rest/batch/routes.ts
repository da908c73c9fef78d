/** The route for batches of independent operations. Request and response have a line for each. */

import type { Static } from "@sinclair/typebox";
import { Elysia } from "elysia";
import { invalidRequest, refused, timedOut } from "../../../model/errors";
import {
  BATCH_BYTES_MAX,
  BATCH_OPERATIONS_MAX,
  BATCH_SMALL_RESULTS_BYTES_MAX,
  SMALL_BODY_BYTES_MAX,
} from "../../../model/limits";
import { httpBodyBytesMax } from "../../../model/request-limits";
import type { Service } from "../../service/service";
import { assertUncompressed, readJsonText } from "../http/bodies";
import type { Replies } from "../http/replies";
import { readTimeoutMs, requestState, type WriteRequest, writeOptions } from "../http/requests";
import { runOperation } from "./operations";
import { OutcomeWriter } from "./outcome-writer";
import { BatchPace } from "./pace";
import { BatchOperation, BatchOutcome, BatchQuery } from "./schemas";
import { OpenBatch, type RequestRules } from "./stream";

const JSON_LINES = "application/x-ndjson";
const WHOLE = { type: JSON_LINES } as const;
/** The header stops nginx from holding back the first outcomes. */
const STREAMED = { type: JSON_LINES, headers: { "X-Accel-Buffering": "no" } } as const;

interface BatchRequest extends WriteRequest {
  readonly query: Static<typeof BatchQuery>;
}

const getBytesMaxOf = ({ max_get_bytes: digits }: BatchRequest["query"]): number | null =>
  digits === undefined ? null : Number(digits);

export function batchRoutes(service: Service, replies: Replies, rules: RequestRules) {
  const { clock } = service;
  // An operation whose key does not fit into a URL has no other route, so one may be this large.
  const bodyBytesMax = httpBodyBytesMax(service.limits);
  const pace = new BatchPace(clock);
  const runBatch = async (write: BatchRequest): Promise<Response> => {
    const { credentials, request } = write;
    assertNoWriteHeaders(request.headers);
    const options = writeOptions(write);
    assertBodySize(options.bodyBytes ?? 0, bodyBytesMax);
    const dueMs = clock.nowMs() + options.timeoutMs;
    const admit = () => service.admitBody(credentials, options, "accessesKeys");
    // As for a single write, a large body reserves memory before it is read, and others afterwards.
    let release = (options.bodyBytes ?? 0) > SMALL_BODY_BYTES_MAX ? await admit() : undefined;
    let lines: readonly string[];
    let timeoutMs: number;
    try {
      const { bytes, text } = await readJsonText(request, clock, release);
      release ??= await admit();
      lines = splitOperations(text);
      const isOneOperation = lines.length === 1 && /\}\r?\n?$/.test(text.slice(-3));
      assertBodySize(bytes, isOneOperation ? bodyBytesMax : BATCH_BYTES_MAX);
      if (!pace.tryStart(lines.length)) await pace.nextTurn();
      timeoutMs = dueMs - clock.nowMs();
      if (timeoutMs <= 0) {
        throw timedOut("the batch was not received within the timeout", "not_applied");
      }
    } catch (error) {
      release?.();
      throw error;
    }
    const batch = {
      service,
      credentials,
      options: {
        timeoutMs,
        connection: request,
        countsResponse: true,
        allowance: { bytes: BATCH_SMALL_RESULTS_BYTES_MAX },
      },
      getBytesMax: getBytesMaxOf(write.query),
      refuse: (error: unknown) => rules.refuse(error, request),
    };
    const outcomes = new OutcomeWriter(clock);
    outcomes.expect(lines.length);
    outcomes.end();
    const running = lines.map((line, position) =>
      runOperation(batch, line).then((outcome) => outcomes.add(position, outcome)),
    );
    void Promise.all(running).finally(release);
    const body = await outcomes.body();
    return replies.body(body, typeof body === "string" ? WHOLE : STREAMED);
  };
  const environment = { service, replies, rules, pace };
  const openStream = ({ credentials, query, request }: BatchRequest): Response => {
    assertNoWriteHeaders(request.headers);
    assertUncompressed(request);
    const timeoutMs = readTimeoutMs(query.timeout);
    const stream = new OpenBatch(
      environment,
      request,
      credentials,
      timeoutMs,
      getBytesMaxOf(query),
    );
    return replies.body(stream.body, STREAMED);
  };
  return new Elysia({ normalize: false }).decorate(requestState).post(
    "/v1/batch",
    // Elysia awaits the result before its hooks only if the source text shows that it must.
    async ({ credentials, request, query }) =>
      (query.stream === "true" ? openStream : runBatch)({ credentials, request, query }),
    { parse: "none", query: BatchQuery, detail: batchDetail },
  );
}

const WRITE_HEADERS = ["Idempotency-Key", "If-Match", "If-None-Match"];

/** Ignoring these headers would make the writes unconditional, or unsafe to retry. */
function assertNoWriteHeaders(headers: Headers): void {
  const name = WRITE_HEADERS.find((header) => headers.has(header));
  if (name === undefined) return;
  const hint = "give each operation its own idempotency_key or if_revision";
  throw invalidRequest(`a batch takes no ${name} header; ${hint}`);
}

function assertBodySize(actual: number, limit: number): void {
  if (actual <= limit) return;
  const detail = `the batch has ${actual} bytes; at most ${limit} are allowed`;
  throw refused("too_large", detail, { actual, limit });
}

/** Matches each line that is not blank, from its first character that is not white space. */
const LINE = /[^ \t\r\n][^\n]*/g;

function splitOperations(text: string): readonly string[] {
  const lines: string[] = [];
  for (const [line] of text.matchAll(LINE)) {
    if (lines.push(line) > BATCH_OPERATIONS_MAX) break;
  }
  if (lines.length > 0 && lines.length <= BATCH_OPERATIONS_MAX) return lines;
  throw invalidRequest(`a batch has 1 to ${BATCH_OPERATIONS_MAX} operations, one per line`);
}

/** Written by hand, because schemas on the route would declare both bodies as JSON. */
const batchDetail = {
  summary: "Run independent operations in one request",
  description:
    "Each line of the request is an operation, and each line of the response is the outcome of " +
    "one. Operations run concurrently and are not atomic together. Outcomes are sent as they " +
    "complete. With `stream=true`, the request can stay open, and the response also has lines " +
    "with `headers` and a last line with `end`.",
  tags: ["Keys"],
  requestBody: {
    required: true,
    content: {
      [JSON_LINES]: {
        schema: BatchOperation as object,
        example: '{"set":"a","value":1}\n{"get":"b"}\n',
      },
    },
  },
  responses: {
    200: {
      description: "One outcome per operation, in any order.",
      content: { [JSON_LINES]: { schema: BatchOutcome as object } },
    },
    ...Object.fromEntries(
      [400, 403, 413, 415, 429, 500, 503, 504].map((status) => [
        status,
        { description: "An error." },
      ]),
    ),
  },
};
