/** The request body of `POST /v1/streams`. */
import { Type } from "@sinclair/typebox";
import { DURATION_PATTERN } from "../../../base/durations";
import { SUBSCRIPTIONS_MAX } from "../../../model/limits";
import { JobId, QueueName } from "../keys/job-operations";
import { HeldMax, WorkerId } from "../queues/request-schemas";
import { TIMEOUT_RULE, WAIT_RULE } from "../request-schemas";
import { Encoding, Lease, noExtraProperties } from "../schemas";

const optionalDuration = (error: string, description: string) =>
  Type.Optional(Type.String({ pattern: DURATION_PATTERN, error, description }));
const optionalRevision = (description: string) =>
  Type.Optional(Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description }));

const timeout = optionalDuration(TIMEOUT_RULE, "Limits the start of this subscription.");
const from = optionalRevision("The first revision to report.");

export const WatchSubscription = Type.Object(
  {
    keys: Type.Optional(Type.Array(Type.String())),
    prefixes: Type.Optional(Type.Array(Type.String())),
    previous: Type.Optional(Type.Boolean()),
    from,
    timeout,
  },
  { ...noExtraProperties, description: "Watches keys and prefixes, like `GET /v1/watch`." },
);

export const ElectionSubscription = Type.Object(
  { election: Type.String(), from, timeout },
  { ...noExtraProperties, description: "Follows the leader of an election." },
);

export const LockSubscription = Type.Object(
  {
    lock: Type.String(),
    lease: Lease,
    idempotency_key: Type.String({ description: "Use the same key when you subscribe again." }),
    value: Type.Optional(Type.Unknown()),
    encoding: Encoding,
    wait: optionalDuration(WAIT_RULE, "How long to wait, up to 10m. Default: no limit."),
    token: optionalRevision("The token of an earlier `queued` event, which saves two writes."),
    timeout,
  },
  { ...noExtraProperties, description: "Waits for a lock, or campaigns in an election." },
);

// The TypeScript client's job queue. These are not promised to other programs.
export const WorkerSubscription = Type.Object(
  { worker: WorkerId, queue: QueueName, max: HeldMax, timeout },
  noExtraProperties,
);
export const JobSubscription = Type.Object(
  {
    job: JobId,
    queue: QueueName,
    revision: optionalRevision("The `revision` of the job."),
    timeout,
  },
  noExtraProperties,
);

export const StreamBody = Type.Object(
  {
    subscriptions: Type.Array(
      Type.Union([WatchSubscription, ElectionSubscription, LockSubscription]),
      { minItems: 1, maxItems: SUBSCRIPTIONS_MAX },
    ),
  },
  {
    ...noExtraProperties,
    examples: [{ subscriptions: [{ prefixes: ["config/"] }, { election: "scheduler" }] }],
  },
);
