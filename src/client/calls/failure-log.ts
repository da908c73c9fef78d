/**
 * Logs the failures of background work that has no `onEvent`.
 *
 * A failure is logged if it lasts until someone changes the program, the data or the cluster's
 * settings. Outages end by themselves, a job may succeed on one of its first retries, and a lost
 * lease aborts its signal, so those are not logged.
 */
import { isError, messageOf } from "../../base/thrown";
import { isDenial } from "../http/error-mapping";
import type { Timers } from "../http/runtime";
import { isClientError } from "../model/errors";
import type { ClientEvent } from "../model/events";

/** One bug can fail every key or job, so the lines of each kind are limited per period. */
const PERIOD_MS = 60_000;
const NAMES_PER_PERIOD_MAX = 5;
const MESSAGE_LENGTH_MAX = 500;
/** With the default `maxAttempts`, a job is dead by then. With a high one, it may never be. */
const LASTING_ATTEMPTS_MIN = 5;

/** Besides denials, these refusals do not end by themselves. */
const REFUSALS: readonly string[] = [
  "corrupt_alarm",
  "invalid_request",
  "not_enabled",
  "out_of_space",
  "too_large",
];

interface Period {
  readonly endsAtMs: number;
  /** The prefixes, queues and keys that have had their line. */
  readonly names: Set<string>;
}

export class FailureLog {
  /** By the source and type of the event. */
  private readonly periods = new Map<string, Period>();

  constructor(private readonly timers: Timers) {}

  record(event: ClientEvent): void {
    const problem = describeLastingFailure(event);
    if (problem === null || !this.takeLine(event)) return;
    const subject = `${event.source} ${JSON.stringify(event.name)}`;
    const advice = "Similar failures are logged once a minute. Pass onEvent to receive all.";
    console.error("%s", `balsa: ${subject}: ${problem}\n  ${advice}`);
  }

  private takeLine({ name, source, type }: ClientEvent): boolean {
    const [kind, nowMs] = [`${source} ${type}`, this.timers.nowMs()];
    let period = this.periods.get(kind);
    if (period === undefined || nowMs >= period.endsAtMs) {
      period = { endsAtMs: nowMs + PERIOD_MS, names: new Set() };
      this.periods.set(kind, period);
    }
    if (period.names.has(name) || period.names.size >= NAMES_PER_PERIOD_MAX) return false;
    period.names.add(name);
    return true;
  }
}

function describeLastingFailure(event: ClientEvent): string | null {
  const { error } = event;
  switch (event.type) {
    case "dead":
      return `job ${JSON.stringify(event.job.id)} is dead: ${describeError(error)}`;
    case "failed":
      if (event.job.attempt < LASTING_ATTEMPTS_MIN) return null;
      return `job ${JSON.stringify(event.job.id)} keeps failing: ${describeError(error)}`;
    case "invalid":
      return `the value of ${JSON.stringify(event.name + event.key)} does not fit the schema`;
    case "listener_failed":
      return `a listener failed: ${describeError(error)}`;
    case "retrying": {
      const isRefusal = isDenial(error) || (isClientError(error) && REFUSALS.includes(error.code));
      return isRefusal ? `the cluster refuses its requests: ${quote(messageOf(error))}` : null;
    }
    default:
      return null;
  }
}

/**
 * Returns only the message and the stack frames. The properties of an error can hold credentials,
 * and a schema's message can quote the stored value.
 */
function describeError(error: unknown): string {
  if (isClientError(error, "invalid_value")) return "a value does not fit the schema";
  if (!isError(error)) return typeof error === "string" ? quote(error) : `a thrown ${typeof error}`;
  const message = messageOf(error);
  const stack = typeof error.stack === "string" ? error.stack.replace(message, "") : "";
  return [quote(message), ...(stack.match(/^ +at .*/gm) ?? [])].join("\n");
}

const quote = (message: string): string => JSON.stringify(message.slice(0, MESSAGE_LENGTH_MAX));
