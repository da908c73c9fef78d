/** The error that makes a job a dead letter, and what a dead letter records about its failure. */
import { isError, messageOf } from "../../base/thrown";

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

/** One error. Its texts are shortened to fit. */
export interface ErrorSummary {
  /** Such as `TypeError`. It is absent if the thrown value had none. */
  readonly name?: string;
  readonly message: string;
  /** Such as `ECONNREFUSED`. */
  readonly code?: string;
}

/** The last failure of a job. */
export interface Failure extends Omit<ErrorSummary, "message"> {
  /** The message of the error, up to 1,000 characters, or its name if it has no message. */
  readonly error: string;
  /** Up to 4,000 characters of the stack trace. */
  readonly stack?: string;
  /** The first five errors in `cause`, and in `errors` of an `AggregateError`, outermost first. */
  readonly causes?: readonly ErrorSummary[];
  /** The wall time of the failure, in ms since the epoch. */
  readonly failedAtMs: number;
}

/** The longest message. The other texts are bounded in proportion. */
export const ERROR_LENGTH_MAX = 1_000;
const CAUSES_MAX = 5;

/**
 * Returns the value of `dead/ID` for anything that a handler can throw. If a node refuses its size,
 * call it again with a smaller `lengthMax`. At 0, it has no text.
 */
export function deadLetterState(
  thrown: unknown,
  attempts: number,
  nowMs: number,
  lengthMax = ERROR_LENGTH_MAX,
): Failure & { readonly attempts: number } {
  const { message: error, ...rest } = summaryOf(thrown, lengthMax);
  const stack = shortened(fieldOf(thrown, "stack"), 4 * lengthMax);
  const count = Math.ceil((CAUSES_MAX * lengthMax) / ERROR_LENGTH_MAX);
  const causes = causesOf(thrown, count).map((cause) => summaryOf(cause, lengthMax / 2));
  const details = { ...rest, ...(stack && { stack }), ...(causes.length > 0 && { causes }) };
  return { attempts, error, failedAtMs: Math.floor(nowMs), ...details };
}

/** Returns the failure in the value of `dead/ID`, or null if no worker wrote that value. */
export function parseFailure(value: unknown): Failure | null {
  const { causes, code, error, failedAtMs, name, stack } = Object(value);
  if (typeof error !== "string" || typeof failedAtMs !== "number") return null;
  const details = { ...(name && { name }), ...(code && { code }), ...(stack && { stack }) };
  return { error, failedAtMs, ...details, ...(Array.isArray(causes) && { causes }) };
}

function summaryOf(thrown: unknown, lengthMax: number): ErrorSummary {
  const name = shortened(fieldOf(thrown, "name"), lengthMax / 10);
  const code = shortened(fieldOf(thrown, "code"), lengthMax / 10);
  const message = shortened(describe(thrown), lengthMax) || name;
  return { ...(name && { name }), message, ...(code && { code }) };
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

const shortened = (text: unknown, lengthMax: number): string =>
  typeof text === "string" || typeof text === "number"
    ? `${text}`.slice(0, lengthMax).toWellFormed()
    : "";
