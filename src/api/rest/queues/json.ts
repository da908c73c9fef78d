/** Serializes jobs and queues. Values, results and progress are copied as they are stored. */
import { splitJson } from "../../../base/json/parts";
import type {
  Attempt,
  Ended,
  JobInfo,
  KeptJob,
  QueuedJob,
  QueueInfo,
  QueueResponses,
} from "../../../model/queue/requests";
import type { Key } from "../../../model/types";
import { displayKey, valueMembers } from "../keys/json";
import { responseJson } from "../schemas";
import { QueueAnswer } from "./response-schemas";

export const quoted = (key: Key): string => JSON.stringify(displayKey(key));

/** Serializes the defined fields, each after a comma. */
function members(fields: object): string {
  const json = JSON.stringify(fields);
  return json === "{}" ? "" : `,${json.slice(1, -1)}`;
}

/** Returns the fields of a stored object, and a function that serializes one of them verbatim. */
function readStored(json: string | null) {
  const fields: Readonly<Record<string, unknown>> = Object(JSON.parse(json ?? "{}"));
  const verbatim = (name: string): string => {
    const at = Object.keys(fields).indexOf(name);
    return json === null || at < 0 ? "" : `,"${name}":${splitJson(json)[at]}`;
  };
  return { fields, verbatim };
}

const numberOrNone = (value: unknown): number | undefined =>
  typeof value === "number" ? value : undefined;

export const jobJson = (job: JobInfo, withResult = true): string =>
  `{"id":${quoted(job.id)},"state":"${job.state}"` +
  `${job.state === "completed" ? keptMembers(job, withResult) : queuedMembers(job)}}`;

function queuedMembers(job: QueuedJob): string {
  const { attempts, failure, host, pid, positionMs, priority, revision, state, value } = job;
  const { failedAtMs, ...error } = failure ?? {};
  const run = readStored(job.run);
  const fields = {
    attempts,
    revision,
    state_key: displayKey(job.stateKey),
    state_revision: job.stateRevision,
    priority: priority > 0 ? priority : undefined,
    [state === "ready" ? "ready_at_ms" : "due_at_ms"]: positionMs ?? undefined,
    host,
    pid,
    orphaned: job.isOrphaned,
    expires_in_ms: job.expiresInMs,
    started_at_ms: numberOrNone(run.fields.startedAtMs) ?? job.claimedAtMs ?? undefined,
    ...error,
    failed_at_ms: failedAtMs,
  };
  return (
    members(fields) + run.verbatim("progress") + (value === null ? "" : `,${valueMembers(value)}`)
  );
}

function keptMembers({ record }: KeptJob, withResult: boolean): string {
  const { fields, verbatim } = readStored(record);
  const { attempts, completedAtMs, encoding, resultError } = fields;
  const head = members({
    attempts: numberOrNone(attempts) ?? 0,
    completed_at_ms: numberOrNone(completedAtMs),
    result_error: typeof resultError === "string" ? resultError : undefined,
    encoding: withResult && encoding === "base64" ? encoding : undefined,
  });
  return withResult ? head + verbatim("result") : head;
}

export function queueJson({ claims, counts, isPaused, queue, waitingSinceMs }: QueueInfo): string {
  const workers = claims?.workers.map(({ id, isAlive, ...rest }) => ({
    id: displayKey(id),
    alive: isAlive,
    ...rest,
  }));
  const details = claims && workers && { ...claims, workers };
  return responseJson(QueueAnswer, {
    queue: displayKey(queue),
    paused: isPaused,
    counts,
    ...details,
    waitingSinceMs,
  });
}

/** Serializes a page incrementally. */
export function* pageJson(
  items: Iterable<string>,
  cursor: string | null,
  revision: number,
): Generator<string> {
  yield '{"items":[';
  let separator = "";
  for (const item of items) {
    yield separator + item;
    separator = ",";
  }
  yield `],"next_cursor":${JSON.stringify(cursor)},"revision":${revision}}`;
}

export const attemptMembers = ({ attempt, id, token }: Attempt): string =>
  `"id":${quoted(id)},"token":${token},"attempt":${attempt}`;

export const endedMembers = ({ delayMs, resultError, state }: Ended): string =>
  `"state":"${state}"${members({
    delay_ms: delayMs || undefined,
    result_error: resultError ?? undefined,
  })}`;

/** Serializes the response to a worker's request incrementally. */
export function* workJson(response: QueueResponses["work"]): Generator<string> {
  const { ended, held, isAlive, isSuspectNext, jobs, recovered, revision } = response;
  const states = ended.map((one) => `"${one?.state ?? "lost"}"`);
  yield `{"revision":${revision},"alive":${isAlive},"ended":[${states}],"jobs":[`;
  for (const [at, job] of jobs.entries()) {
    const suspect = job.isSuspect ? ',"suspect":true' : "";
    yield `${at > 0 ? "," : ""}{${attemptMembers(job)},${valueMembers(job.value)}${suspect}}`;
  }
  const list = (name: string, items: readonly string[]) => `,"${name}":[${items}]`;
  yield isSuspectNext ? '],"suspect_next":true' : "]";
  if (held !== null)
    yield list(
      "held",
      held.map(({ id, token }) => `{"id":${quoted(id)},"token":${token}}`),
    );
  if (recovered.length > 0) {
    yield list(
      "recovered",
      recovered.map(
        ({ attempt, id, state }) => `{"id":${quoted(id)},"attempt":${attempt},"state":"${state}"}`,
      ),
    );
  }
  yield "}";
}
