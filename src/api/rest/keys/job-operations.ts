/** The JSON of the operations on jobs, which transactions and the routes of queues share. */
import { type Static, Type } from "@sinclair/typebox";
import { DURATION_PATTERN, parseDurationMs } from "../../../base/durations";
import { invalidRequest } from "../../../model/errors";
import { type AddJob, type ChangeJob, DELAY_MS_MAX } from "../../../model/job-operations";
import { textToKey } from "../../../model/key";
import { deriveJobId } from "../../../model/queue/ids";
import { JOB_ID_BYTES_MAX, QUEUE_NAME_BYTES_MAX } from "../../../model/queue/keys";
import { PRIORITY_MAX } from "../../../model/queue/positions";
import type { Key, Value } from "../../../model/types";
import { Encoding, JsonValue, noExtraProperties, OneOf } from "../schemas";

const durationRule = (name: string): string =>
  `${name} must be a duration of up to 100 years, such as 500ms, 30s or 24h`;

export const durationSchema = (name: string, description: string) =>
  Type.String({
    pattern: DURATION_PATTERN,
    error: durationRule(name),
    description,
    examples: ["30s"],
  });

export const QueueName = Type.String({
  description: `A name of 1 to ${QUEUE_NAME_BYTES_MAX} bytes. The keys are under \`NAME/\`.`,
  examples: ["mail"],
});
export const JobId = Type.String({
  description: `The ID of a job: 1 to ${JOB_ID_BYTES_MAX} bytes.`,
});

export const newJobFields = {
  value: JsonValue,
  encoding: Encoding,
  id: Type.Optional(
    Type.String({
      description: "Nothing is added while the queue has a job with this ID. Default: a new ID.",
    }),
  ),
  delay: Type.Optional(
    durationSchema("delay", "The job does not start before this time has passed."),
  ),
  priority: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: PRIORITY_MAX,
      error: `priority must be an integer from 0 (first) to ${PRIORITY_MAX} (last)`,
      description: "A job starts only when no job with a lower number is due. Default: 0.",
    }),
  ),
  once: Type.Optional(
    Type.Union([Type.String({ pattern: DURATION_PATTERN }), Type.Boolean()], {
      error: "once must be true, or a duration such as 24h",
      description:
        "How long adds with `once` skip the `id`, even after its job has ended. `true` is 24h.",
    }),
  ),
};
export const NewJob = Type.Object(newJobFields, noExtraProperties);

const targetFields = {
  queue: QueueName,
  id: JobId,
  if_revision: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: Number.MAX_SAFE_INTEGER,
      description: "The job's `revision`. The operation spares a later job with the same ID.",
    }),
  ),
  if_state: Type.Optional(
    OneOf(["waiting", "dead"], {
      error: "if_state must be waiting or dead",
      description: "Changes only a ready or delayed job, or only a dead letter.",
    }),
  ),
};

export const AddJobBody = Type.Object(
  {
    queue: QueueName,
    ...newJobFields,
    replace: Type.Optional(Type.Boolean({ description: "Cancels the job with this `id` first." })),
  },
  noExtraProperties,
);
export const CancelJobBody = Type.Object(targetFields, noExtraProperties);
export const RescheduleJobBody = Type.Object(
  {
    ...targetFields,
    delay: durationSchema("delay", "The new delay. A dead letter starts again at attempt 1."),
  },
  noExtraProperties,
);

/** Throws `invalid_request`, like the other readers of this file. */
export const readQueueName = (text: string): Key => readName("queue", text, QUEUE_NAME_BYTES_MAX);
export const readJobId = (text: string): Key => readName("id", text, JOB_ID_BYTES_MAX);

function readName(field: string, text: string, bytesMax: number): Key {
  const name = text.length > bytesMax ? null : textToKey(text);
  if (name && name.length <= bytesMax) return name;
  throw invalidRequest(`${field} must have 1 to ${bytesMax} bytes`);
}

export function readDurationMs(name: string, text: string): number {
  const durationMs = parseDurationMs(text);
  if (durationMs !== null && durationMs <= DELAY_MS_MAX) return durationMs;
  throw invalidRequest(durationRule(name));
}

/** Determines the ID of a job that has none. */
export interface IdSource {
  /** Returns the idempotency key of the write, or else a random text. */
  readonly seed: () => string;
  /** The position of the job in that write. */
  readonly index: number;
}

export function toAddJob(
  queue: Key,
  body: Omit<Static<typeof AddJobBody>, "queue">,
  value: Value,
  { index, seed }: IdSource,
): AddJob {
  const { delay, once = false, priority = 0, replace: replaces = false } = body;
  const hasOwnId = body.id !== undefined;
  if (!hasOwnId && (once !== false || replaces)) {
    throw invalidRequest(`${replaces ? "replace" : "once"} needs an id`);
  }
  const id = body.id === undefined ? deriveJobId(seed(), index, value) : readJobId(body.id);
  const delayMs = delay === undefined ? 0 : readDurationMs("delay", delay);
  const onceMs = typeof once === "string" ? readDurationMs("once", once) : once ? "default" : 0;
  if (typeof once === "string" && onceMs === 0) throw invalidRequest("once must be at least 1ms");
  return { op: "addJob", queue, id, hasOwnId, value, delayMs, priority, onceMs, replaces };
}

export function toChangeJob(
  body: Static<typeof CancelJobBody> & { readonly delay?: string },
): ChangeJob {
  const { delay, if_revision: ifRevision = 0, if_state: ifState = "any" } = body;
  const delayMs = delay === undefined ? null : readDurationMs("delay", delay);
  return {
    op: "changeJob",
    queue: readQueueName(body.queue),
    id: readJobId(body.id),
    delayMs,
    ifRevision,
    ifState,
  };
}
