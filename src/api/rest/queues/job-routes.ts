/** The routes that add and read jobs, and that read and pause queues. */
import { Elysia } from "elysia";
import { JsonPart } from "../../../base/json/parts";
import { invalidRequest } from "../../../model/errors";
import { QUEUE_ITEMS_DEFAULT } from "../../../model/queue/requests";
import type { Release } from "../../../model/shares";
import type { Credentials, Service } from "../../service/service";
import { prefixFromText } from "../../service/validation";
import { bodyReader } from "../http/bodies";
import type { Replies } from "../http/replies";
import {
  callOptions,
  readIdempotencyKey,
  readOptions,
  readRevision,
  readWaitMs,
  requestState,
  type WriteRequest,
  writeOptions,
} from "../http/requests";
import { readJobId, readQueueName } from "../keys/job-operations";
import { TimeoutQuery } from "../request-schemas";
import { keyReadProblems, Problem, writeProblems } from "../schemas";
import {
  type Addition,
  addedJson,
  addLineJson,
  addLineLimits,
  LINE_VALUE_LEVELS,
  readAddition,
  readAddLine,
} from "./calls";
import { jobJson, pageJson, queueJson } from "./json";
import { AddBody, AddLine, JobsQuery, PauseBody, QueuesQuery } from "./request-schemas";
import { AddedAnswer, JobsAnswer, QueueAnswer, QueuesAnswer } from "./response-schemas";
import { formatJobCursor, formatQueueCursor, parseJobCursor, parseQueueCursor } from "./tokens";

export interface QueueRouteParts {
  readonly service: Service;
  readonly replies: Replies;
  /** Disables the idle timeout of the request's connection. */
  readonly keepOpen: (request: Request) => void;
}

export const tags = ["Jobs"];
const { 412: _, ...unconditionalProblems } = writeProblems;
export const jobWriteProblems = { ...unconditionalProblems, 507: Problem };

const readAddBody = bodyReader(AddBody);
const readAddLineBody = bodyReader(AddLine, LINE_VALUE_LEVELS);
const readPauseBody = bodyReader(PauseBody);

export const jobRoutes = (parts: QueueRouteParts) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .post(
      "/v1/jobs",
      ({ credentials, query, request }) => addJob(parts, { credentials, query, request }),
      {
        parse: "none",
        body: AddBody,
        query: TimeoutQuery,
        response: { 200: AddedAnswer, ...jobWriteProblems },
        detail: {
          summary: "Add a job",
          description: "Without `id`, it needs only the right to write.",
          tags,
        },
      },
    )
    .post(
      "/v1/jobs/batch",
      ({ credentials, query, request }) => addJobs(parts, { credentials, query, request }),
      {
        parse: "none",
        query: TimeoutQuery,
        detail: { hide: true },
      },
    )
    .get(
      "/v1/jobs",
      ({ credentials, query, request }) => readJobs(parts, { credentials, query, request }),
      {
        query: JobsQuery,
        response: { 200: JobsAnswer, ...keyReadProblems },
        detail: { summary: "Find a job, wait for its end, or list the jobs in one state", tags },
      },
    )
    .get(
      "/v1/queues",
      ({ credentials, query, request }) => readQueues(parts, { credentials, query, request }),
      {
        query: QueuesQuery,
        response: { 200: QueuesAnswer, ...keyReadProblems },
        detail: { summary: "Get the status of a queue, or list the queues", tags },
      },
    )
    .put(
      "/v1/queues",
      ({ credentials, query, request }) => pauseQueue(parts, { credentials, query, request }),
      {
        parse: "none",
        body: PauseBody,
        query: TimeoutQuery,
        response: { 200: QueueAnswer, ...jobWriteProblems },
        detail: { summary: "Pause or resume a queue", tags },
      },
    );

async function addJob(
  { replies, service }: QueueRouteParts,
  write: WriteRequest,
): Promise<Response> {
  const fields = { idempotencyKey: readIdempotencyKey(write.request) };
  let addition: Addition | undefined;
  const read = async (memory?: Release) => {
    const { body, json } = await readAddBody(write.request, service.clock, memory);
    addition = readAddition(body.queue, [[body, () => new JsonPart(json)]], fields, () =>
      service.uniqueId(),
    );
    return addition.request;
  };
  const response = await service.call<"txn" | "repeatAdd">(
    write.credentials,
    { kind: "txn", use: "writesKeys", read },
    writeOptions(write),
  );
  return replies.json(`${addition && addedJson(addition, response)}`, response);
}

/** Its kind of request depends on the body, so the body's memory is reserved as for a batch. */
async function addJobs(
  { replies, service }: QueueRouteParts,
  write: WriteRequest,
): Promise<Response> {
  const { credentials, request } = write;
  const fields = { idempotencyKey: readIdempotencyKey(request) };
  const release = await service.admitBody(credentials, writeOptions(write), "writesKeys");
  try {
    const { body, json } = await readAddLineBody(request, service.clock, release);
    const addition = readAddLine(body, json, fields, () => service.uniqueId());
    const options = { ...callOptions(write.query), limits: addLineLimits(service.limits) };
    const response = await service.call<"txn" | "repeatAdd">(
      credentials,
      addition.request,
      options,
    );
    return replies.json(addLineJson(addition, response), response);
  } finally {
    release?.();
  }
}

interface ReadRequest<Query> {
  readonly credentials: Credentials;
  readonly request: Request;
  readonly query: Query;
}

async function readJobs(
  parts: QueueRouteParts,
  read: ReadRequest<(typeof JobsQuery)["static"]>,
): Promise<Response> {
  const { replies, service } = parts;
  const { credentials, query, request } = read;
  const { cursor, id, state = "ready" } = query;
  const selection = { queue: readQueueName(query.queue), withValue: query.keys_only !== true };
  const options = readOptions(query, request);
  if (id === undefined) {
    assertAbsent(query, ["wait", "revision"], "needs an id");
    const limit = query.limit ?? QUEUE_ITEMS_DEFAULT;
    const listing = { ...selection, state };
    const after = cursor === undefined ? null : parseJobCursor(listing, cursor);
    const page = await service.call(
      credentials,
      { kind: "jobs", ...listing, limit, cursor: after },
      options,
    );
    const next = page.next && formatJobCursor(listing, page.next);
    return replies.jsonPieces(
      pageJson(
        page.jobs.map((job) => jobJson(job)),
        next,
        page.revision,
      ),
      page,
      service.clock,
    );
  }
  assertAbsent(query, ["state", "limit", "cursor"], "cannot be combined with id");
  const job = { ...selection, id: readJobId(id) };
  const waitMs = readWaitMs(query.wait);
  if (waitMs > 0) {
    assertAbsent(query, ["revision"], "cannot be combined with wait");
    parts.keepOpen(request);
  }
  const found = await (waitMs > 0
    ? service.call(credentials, { kind: "awaitJob", ...job, waitMs }, options)
    : service.call(
        credentials,
        { kind: "job", ...job, consistency: "linearizable", revision: readRevision(query) },
        options,
      ));
  const items = found.job === null ? [] : [jobJson(found.job, job.withValue)];
  return replies.jsonPieces(pageJson(items, null, found.revision), found, service.clock);
}

async function readQueues(
  { replies, service }: QueueRouteParts,
  { credentials, query, request }: ReadRequest<(typeof QueuesQuery)["static"]>,
): Promise<Response> {
  const { cursor, prefix = "", queue } = query;
  if (queue !== undefined)
    assertAbsent(query, ["prefix", "search", "limit", "cursor"], "cannot be combined with queue");
  const selection =
    queue === undefined
      ? {
          prefix: prefixFromText(prefix),
          search: query.search,
          after: cursor === undefined ? null : parseQueueCursor(cursor),
          limit: query.limit ?? QUEUE_ITEMS_DEFAULT,
        }
      : { queue: readQueueName(queue) };
  const countsOnly = query.counts_only === true;
  const page = await service.call(
    credentials,
    { kind: "queues", ...selection, countsOnly },
    readOptions(query, request),
  );
  const next = page.next && formatQueueCursor(page.next);
  return replies.jsonPieces(
    pageJson(page.queues.map(queueJson), next, page.revision),
    page,
    service.clock,
  );
}

async function pauseQueue(
  { replies, service }: QueueRouteParts,
  { credentials, query, request }: WriteRequest,
): Promise<Response> {
  const { body } = await readPauseBody(request, service.clock);
  const pause = {
    queue: readQueueName(body.queue),
    isPaused: body.paused,
    idempotencyKey: readIdempotencyKey(request),
  };
  return replies.json(
    queueJson(
      await service.call(credentials, { kind: "pauseQueue", ...pause }, callOptions(query)),
    ),
  );
}

function assertAbsent<Query>(
  query: Query,
  names: readonly (keyof Query & string)[],
  reason: string,
): void {
  const given = names.find((name) => query[name] !== undefined);
  if (given !== undefined) throw invalidRequest(`${given} ${reason}`);
}
