/** The error that makes a job a dead letter, and the description of what a handler has thrown. */
import { isError, messageOf } from "../../base/thrown";
import {
  CAUSES_MAX,
  ERROR_LENGTH_MAX,
  type ErrorSummary,
  type JobError,
  shortenError,
} from "../../model/queue/failures";

/** Marks the error, because a program can load two copies of the class, or rename a subclass. */
const UNRECOVERABLE = Symbol.for("balsa.unrecoverable");

/**
 * When a handler throws this error or a subclass, its job becomes a dead letter without further
 * attempts.
 *
 * @example
 * const worker = await client.queue<{ to?: string }>("mail").work((job) => {
 *   if (!job.value.to) throw new UnrecoverableError("the mail has no recipient");
 * });
 * await worker.close();
 */
export class UnrecoverableError extends Error {
  constructor(message?: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    Object.defineProperty(this, UNRECOVERABLE, { value: true });
  }
}
// As with the built-in errors, the name is inherited, so it is also the start of the stack trace.
UnrecoverableError.prototype.name = "UnrecoverableError";

export const isUnrecoverable = (thrown: unknown): boolean =>
  fieldOf(thrown, UNRECOVERABLE) === true;

/** Describes anything that a handler can throw, with no more text than a dead letter keeps. */
export function toJobError(thrown: unknown): JobError {
  const { message: error, ...names } = summaryOf(thrown);
  const causes = causesOf(thrown, CAUSES_MAX).map(summaryOf);
  return shortenError({ error, ...names, stack: textOf(thrown, "stack"), causes });
}

function summaryOf(thrown: unknown): Required<ErrorSummary> {
  const name = textOf(thrown, "name");
  return { name, message: describe(thrown) || name, code: textOf(thrown, "code") };
}

/** Returns the message of an error. An object without one is shown as JSON. */
function describe(thrown: unknown): string {
  if (thrown === "") return '""';
  if (typeof thrown !== "object" || thrown === null) return messageOf(thrown);
  const message = fieldOf(thrown, "message");
  if (typeof message === "string" && message !== "") return message;
  try {
    if (isError(thrown)) return typeof message === "object" ? toJson(message) : messageOf(thrown);
    const text = `${thrown}`;
    return text === "" || text.includes("[object Object]") ? toJson(thrown) : text;
  } catch {
    return toJson(thrown);
  }
}

function toJson(value: unknown): string {
  const seen = new Set<unknown>();
  const replace = (_: string, part: unknown): unknown => {
    if (typeof part === "bigint") return `${part}`;
    if (typeof part !== "object" || part === null) return part;
    // This also bounds the work for an object that refers to a socket or a request.
    if (seen.has(part) || seen.size >= ERROR_LENGTH_MAX) return "…";
    seen.add(part);
    return isError(part) ? messageOf(part) : part;
  };
  try {
    return JSON.stringify(value, replace) ?? "undefined";
  } catch {
    return "an object that cannot be converted to text";
  }
}

function causesOf(thrown: unknown, count: number): unknown[] {
  // A set visits the members that are added during the loop, and ends a cycle.
  const found = new Set([thrown]);
  for (const error of found) {
    const errors = fieldOf(error, "errors");
    const parts = Array.isArray(errors) ? errors.slice(0, count) : [];
    for (const cause of [fieldOf(error, "cause"), ...parts]) {
      if (cause !== undefined && cause !== null && found.size <= count) found.add(cause);
    }
  }
  return [...found].slice(1);
}

/** A getter that throws must not keep the job from becoming a dead letter. */
function fieldOf(thrown: unknown, name: PropertyKey): unknown {
  try {
    return typeof thrown === "object" ? Object(thrown)[name] : undefined;
  } catch {
    return undefined;
  }
}

function textOf(thrown: unknown, name: string): string {
  const field = fieldOf(thrown, name);
  return typeof field === "string" || typeof field === "number" ? `${field}` : "";
}
