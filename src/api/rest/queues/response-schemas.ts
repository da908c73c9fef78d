/** The responses of the routes of job queues. `json.ts` writes them. */
import { Type } from "@sinclair/typebox";
import { STATE_FOLDERS } from "../../../model/queue/keys";
import { addedFields, TxnAnswer } from "../keys/txn-schemas";
import {
  Count,
  describedCount,
  Encoding,
  JsonValue,
  named,
  OneOf,
  OrNull,
  responseObject,
} from "../schemas";

const optionalCount = (description: string) => Type.Optional(describedCount(description));
const optionalText = (description: string) => Type.Optional(Type.String({ description }));
const nextCursor = OrNull(
  Type.String({ description: "Pass it as `cursor` to get the next page. Null on the last page." }),
);
const processFields = {
  host: optionalText("The host of the worker, if it has published that."),
  pid: optionalCount("The process of the worker, if it has published that."),
};
const claimExpiry = optionalCount("The time until the claim of an HTTP worker expires.");
const errorNames = {
  name: optionalText("The type of the error."),
  code: optionalText("The code of the error."),
};

export const AddedAnswer = named("AddedAnswer", "The result of adding a job.", addedFields);

export const JobAnswer = named("JobAnswer", "A job. Only the fields of its state are present.", {
  id: Type.String(),
  state: OneOf([...STATE_FOLDERS, "completed"]),
  attempts: describedCount("The attempts that the job has used, including one that is running."),
  revision: optionalCount("The revision at which the job was added."),
  state_key: optionalText("The key that holds the job's state."),
  state_revision: optionalCount(
    "The `mod_revision` of that key. Any change of the state changes it.",
  ),
  value: Type.Optional(JsonValue),
  encoding: Type.Optional(
    Type.Literal("base64", {
      description: "Present if `value` or `result` is base64-encoded bytes.",
    }),
  ),
  priority: optionalCount("It is absent if it is 0."),
  ready_at_ms: optionalCount("The wall time since which a ready job has waited."),
  due_at_ms: optionalCount("The wall time from which a delayed job may run."),
  ...processFields,
  orphaned: Type.Optional(
    Type.Literal(true, { description: "The worker is dead. The next claim releases the job." }),
  ),
  expires_in_ms: claimExpiry,
  started_at_ms: optionalCount("When an active job started. It can be absent for the first 5 s."),
  progress: Type.Optional(Type.Unknown({ description: "What the running attempt has reported." })),
  error: optionalText("The message of the last failure."),
  ...errorNames,
  stack: optionalText("The stack trace of a dead letter."),
  causes: Type.Optional(Type.Array(responseObject({ message: Type.String(), ...errorNames }))),
  failed_at_ms: optionalCount("The wall time of the last failure."),
  result: Type.Optional(Type.Unknown({ description: "The result of a completed job." })),
  result_error: optionalText("Why the result could not be stored."),
  completed_at_ms: optionalCount("The wall time of the completion."),
});
export const JobsAnswer = named("JobsAnswer", "A page of jobs, or the one that `id` names.", {
  items: Type.Array(JobAnswer),
  next_cursor: nextCursor,
  revision: Count,
});

export const QueueAnswer = named(
  "QueueAnswer",
  "The counts, the workers and the oldest job of a queue.",
  {
    queue: Type.String(),
    paused: Type.Boolean(),
    counts: responseObject({ ready: Count, delayed: Count, active: Count, dead: Count }),
    orphaned: optionalCount("The active jobs whose worker is dead. The next claim releases them."),
    workers: Type.Optional(
      Type.Array(
        responseObject({
          id: Type.String(),
          active: describedCount("How many jobs the worker has claimed."),
          alive: Type.Boolean({ description: "False if its lease or its TTL has ended." }),
          expires_in_ms: claimExpiry,
          ...processFields,
        }),
      ),
    ),
    waiting_since_ms: OrNull(
      describedCount("The wall time since which the oldest due job has waited."),
    ),
    running_since_ms: Type.Optional(
      OrNull(describedCount("The wall time at which the oldest job of a live worker was claimed.")),
    ),
  },
);
export const QueuesAnswer = named(
  "QueuesAnswer",
  "A page of queues, or the one that `queue` names.",
  {
    items: Type.Array(QueueAnswer),
    next_cursor: nextCursor,
    revision: Count,
  },
);

const attemptFields = {
  id: Type.String(),
  token: describedCount("A fencing token, greater than that of every earlier attempt."),
  attempt: describedCount("The number of this attempt, starting at 1."),
};
const valueFields = { value: JsonValue, encoding: Encoding };

export const ClaimAnswer = responseObject(
  {
    job: OrNull(
      responseObject({
        ...attemptFields,
        ...valueFields,
        claim: Type.String({ description: "Pass it to `complete`, `fail`, `release` or `renew`." }),
        expires_in_ms: describedCount("The time until the claim expires."),
      }),
    ),
  },
  "The claimed job, or null if none was due.",
);
export const CompletedAnswer = responseObject({
  state: Type.Literal("completed"),
  results: Type.Optional(TxnAnswer.properties.results),
  result_error: optionalText("Why the result was not stored. The job is completed nevertheless."),
});
export const EndedAnswer = responseObject({
  state: OneOf(["ready", "delayed", "dead"]),
  delay_ms: optionalCount("How long a delayed job waits."),
});
export const RenewedClaimAnswer = responseObject({
  ttl_ms: describedCount("The TTL, counted from when the request was sent."),
});

// The responses to the TypeScript client's own requests.

export const AddedJobsAnswer = named("AddedJobsAnswer", "The result of adding jobs in one write.", {
  jobs: Type.Array(AddedAnswer),
  revision: Count,
  term: Count,
  index: Count,
});
const WorkJob = named("WorkJob", "A job that a worker has claimed.", {
  ...attemptFields,
  ...valueFields,
  suspect: Type.Optional(
    Type.Boolean({ description: "Whether it may have killed its last worker." }),
  ),
});
const ENDED_STATES = ["completed", "ready", "delayed", "dead"] as const;
export const WorkAnswer = named("WorkAnswer", "The response to a worker's request.", {
  revision: describedCount("The worker now knows its claims up to this revision."),
  alive: Type.Boolean({ description: "False if the worker's key is gone." }),
  ended: Type.Array(OneOf([...ENDED_STATES, "lost"])),
  jobs: Type.Array(WorkJob),
  suspect_next: Type.Optional(
    Type.Boolean({ description: "Whether the next job needs a request with `suspect`." }),
  ),
  held: Type.Optional(Type.Array(responseObject({ id: Type.String(), token: Count }))),
  recovered: Type.Optional(
    Type.Array(responseObject({ id: Type.String(), attempt: Count, state: OneOf(ENDED_STATES) })),
  ),
});
export const WakeEvent = named("WakeEvent", "Why a worker should send a request.", {
  reason: OneOf(["jobs", "suspects", "orphans", "claims"]),
  revision: Count,
});
export const ResultEvent = named("ResultEvent", "How an awaited job has ended.", {
  job: OrNull(JobAnswer),
});
