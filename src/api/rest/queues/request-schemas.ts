/** The bodies and queries of the routes of job queues. */
import { Type } from "@sinclair/typebox";
import { t } from "elysia";
import { DURATION_PATTERN } from "../../../base/durations";
import { DELAY_MS_MAX, JOBS_HELD_MAX, JOBS_PER_REQUEST_MAX } from "../../../model/job-operations";
import { LIST_ITEMS_MAX } from "../../../model/limits";
import { JOB_STATES, QUEUE_ITEMS_DEFAULT } from "../../../model/queue/requests";
import { durationSchema, NewJob, newJobFields, QueueName } from "../keys/job-operations";
import { OperationDescription } from "../keys/txn-schemas";
import { flag, limit, oneOf, ReadQuery, TimeoutQuery, WAIT_RULE } from "../request-schemas";
import { noExtraProperties, OneOf } from "../schemas";

const { timeout } = TimeoutQuery.properties;
const wait = (description: string) =>
  t.Optional(
    t.String({ pattern: DURATION_PATTERN, error: WAIT_RULE, description, examples: ["30s"] }),
  );
const cursor = t.Optional(t.String({ description: "The `next_cursor` of the previous page." }));

export const ClaimQuery = t.Object(
  { wait: wait("How long to wait for a job, up to 10m. Default: do not wait."), timeout },
  noExtraProperties,
);
export const JobsQuery = t.Object(
  {
    queue: t.String({ ...QueueName, error: "queue is required" }),
    id: t.Optional(t.String({ description: "Finds this job, even if it is completed and kept." })),
    wait: wait("With `id`: waits up to 10m until the job is completed, dead or gone."),
    revision: ReadQuery.properties.revision,
    state: t.Optional(
      oneOf(JOB_STATES, {
        documentedAs: { type: "string", enum: JOB_STATES, default: "ready" },
        error: "state must be ready, delayed, retrying, active or dead",
        description:
          "The jobs to list. `retrying` are the delayed ones whose last attempt has failed.",
      }),
    ),
    limit: limit(LIST_ITEMS_MAX, QUEUE_ITEMS_DEFAULT),
    cursor,
    keys_only: flag("keys_only", "Omits values and results."),
    timeout,
  },
  noExtraProperties,
);
export const QueuesQuery = t.Object(
  {
    queue: t.Optional(t.String({ description: "Reports this queue, even if it is empty." })),
    prefix: t.Optional(
      t.String({ description: "Lists only queues whose names have this prefix." }),
    ),
    search: t.Optional(
      t.String({ description: "Lists only queues whose names contain this, in any case." }),
    ),
    limit: limit(LIST_ITEMS_MAX, QUEUE_ITEMS_DEFAULT),
    cursor,
    counts_only: flag("counts_only", "Omits `workers` and `orphaned`."),
    timeout,
  },
  noExtraProperties,
);

const example = (value: object) => ({ ...noExtraProperties, examples: [value] });

export const AddBody = Type.Object(
  { queue: QueueName, ...newJobFields },
  example({ queue: "mail", value: { to: "ann@example.com" } }),
);
export const PauseBody = Type.Object(
  {
    queue: QueueName,
    paused: Type.Boolean({ description: "While it is true, no job is claimed." }),
  },
  example({ queue: "mail", paused: true }),
);

const wholeNumber = (minimum: number, maximum = Number.MAX_SAFE_INTEGER) =>
  Type.Integer({ minimum, maximum });
const maxAttempts = Type.Optional({
  ...wholeNumber(1),
  description: "How often a job is started before it becomes a dead letter. Default: 5.",
});

export const ClaimBody = Type.Object(
  {
    queue: QueueName,
    ttl: durationSchema(
      "ttl",
      "The time limit of the attempt. `renew` restarts it, and its expiry fails the attempt.",
    ),
    max_attempts: maxAttempts,
    backoff: Type.Optional(
      durationSchema(
        "backoff",
        "The delay before the second attempt, which then doubles. Default: 1s.",
      ),
    ),
    max_backoff: Type.Optional(
      durationSchema("max_backoff", "The longest delay between attempts. Default: 1h."),
    ),
  },
  example({ queue: "mail", ttl: "5m" }),
);

const CLAIM_EXAMPLE = "WyJtYWlsIiwiYSJd";
const claim = Type.String({ description: "The `claim` of the job, unchanged." });
const resultFields = {
  result: Type.Optional(Type.Unknown({ description: "Any JSON value. It needs `keep`." })),
  encoding: Type.Optional(
    Type.Literal("base64", { description: "`result` is base64-encoded bytes." }),
  ),
};
const errorNames = {
  name: Type.Optional(Type.String({ description: "The type of the error." })),
  code: Type.Optional(Type.String({ description: "The code of the error." })),
};
const errorFields = {
  error: Type.String({ description: "The message of the error. Long texts are shortened." }),
  ...errorNames,
  stack: Type.Optional(Type.String({ description: "The stack trace, which a dead letter keeps." })),
  causes: Type.Optional(
    Type.Array(Type.Object({ message: Type.String(), ...errorNames }, noExtraProperties)),
  ),
  dead: Type.Optional(
    Type.Boolean({ description: "Makes the job a dead letter without a retry." }),
  ),
};

const completeBody = <
  Operation extends typeof OperationDescription | ReturnType<typeof Type.Unknown>,
>(
  operation: Operation,
) =>
  Type.Object(
    {
      claim,
      ...resultFields,
      keep: Type.Optional(
        durationSchema("keep", "How long the job and its result are kept. Default: 0s."),
      ),
      then: Type.Optional(
        Type.Array(operation, { description: "Operations that run in the same entry." }),
      ),
    },
    example({ claim: CLAIM_EXAMPLE, result: 3, keep: "1h" }),
  );
/** Operations are validated separately, so that an error can name the invalid field. */
export const CompleteBody = completeBody(Type.Unknown());
export const CompleteDescription = completeBody(OperationDescription);
export const FailBody = Type.Object(
  { claim, ...errorFields, delay: Type.Optional(durationSchema("delay", "Replaces the backoff.")) },
  example({ claim: CLAIM_EXAMPLE, error: "connection refused" }),
);
export const ReleaseBody = Type.Object(
  {
    claim,
    delay: Type.Optional(durationSchema("delay", "How long the job waits. Default: it runs next.")),
  },
  example({ claim: CLAIM_EXAMPLE }),
);
export const RenewBody = Type.Object({ claim }, example({ claim: CLAIM_EXAMPLE }));

// The TypeScript client's own requests. Each is a line of a batch, and has a route that is not
// promised.

export const addLineFields = {
  add: QueueName,
  jobs: Type.Array(NewJob, { minItems: 1, maxItems: JOBS_PER_REQUEST_MAX }),
  /** Repeats this job of a shared write; see `repeatAdd`. */
  index: Type.Optional(wholeNumber(0, JOBS_PER_REQUEST_MAX - 1)),
};
export const AddLine = Type.Object(addLineFields, noExtraProperties);

const optionalMs = Type.Optional(Type.Number({ minimum: 0, maximum: DELAY_MS_MAX }));
export const EndingBody = Type.Object(
  {
    id: Type.String({ minLength: 1 }),
    token: wholeNumber(1),
    attempt: wholeNumber(0),
    outcome: OneOf(["completed", "failed", "postponed", "released"]),
    ...resultFields,
    result_error: Type.Optional(Type.String()),
    ...errorFields,
    error: Type.Optional(errorFields.error),
    delay_ms: optionalMs,
  },
  noExtraProperties,
);
export const WorkerId = Type.String({ pattern: "^[0-9a-zA-Z_-]{16,64}$" });
export const HeldMax = wholeNumber(0, JOBS_HELD_MAX);
export const workLineFields = {
  work: QueueName,
  worker: WorkerId,
  max: HeldMax,
  after: wholeNumber(0),
  known: wholeNumber(0),
  suspect: Type.Optional(Type.Boolean()),
  end: Type.Optional(Type.Array(EndingBody, { maxItems: JOBS_PER_REQUEST_MAX })),
  max_attempts: maxAttempts,
  backoff_ms: optionalMs,
  max_backoff_ms: optionalMs,
  keep_ms: optionalMs,
};
export const WorkLine = Type.Object(workLineFields, noExtraProperties);
