/** What a note and a dead letter record about a failed attempt. */

/** One error. Its texts are shortened to fit. */
export interface ErrorSummary {
  /** Such as `TypeError`. It is absent if the thrown value had none. */
  readonly name?: string;
  readonly message: string;
  /** Such as `ECONNREFUSED`. */
  readonly code?: string;
}

/** An error as a worker reports it. */
export interface JobError extends Omit<ErrorSummary, "message"> {
  /** The message of the error, up to 1,000 characters, or its name if it has no message. */
  readonly error: string;
  /** Up to 4,000 characters of the stack trace. */
  readonly stack?: string;
  /** The first five errors in `cause`, and in `errors` of an `AggregateError`, outermost first. */
  readonly causes?: readonly ErrorSummary[];
}

/** The last failure of a job. */
export interface Failure extends JobError {
  /** The wall time of the failure, in ms since the epoch. */
  readonly failedAtMs: number;
}

export const MAX_ATTEMPTS_DEFAULT = 5;
export const DEATH_MESSAGE = "the worker died or lost its lease while running the job";

/** The longest message. The other texts are bounded in proportion. */
export const ERROR_LENGTH_MAX = 1_000;
export const CAUSES_MAX = 5;

/** A text that was cut ends with an ellipsis. */
export function shortenText(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text.toWellFormed();
  if (lengthMax < 1) return "";
  const head = text.slice(0, lengthMax - 1).replace(/[\ud800-\udbff]$/, "");
  return `${head.toWellFormed()}…`;
}

/** Bounds all texts by the length of the message. A short stack would only repeat that. */
export function shortenError(given: JobError, lengthMax = ERROR_LENGTH_MAX): JobError {
  const { message: error, ...names } = shortenSummary(
    { ...given, message: given.error },
    lengthMax,
  );
  const hasStack = lengthMax >= ERROR_LENGTH_MAX / 2;
  const stack = hasStack && shortenText(given.stack ?? "", 4 * lengthMax);
  const causes = (given.causes ?? [])
    .slice(0, Math.floor((CAUSES_MAX * lengthMax) / ERROR_LENGTH_MAX))
    .map((cause) => shortenSummary(cause, lengthMax / 2));
  return { error, ...names, ...(stack && { stack }), ...(causes.length > 0 && { causes }) };
}

function shortenSummary(given: ErrorSummary, lengthMax: number): ErrorSummary {
  const name = shortenText(given.name ?? "", lengthMax / 10);
  const code = shortenText(given.code ?? "", lengthMax / 10);
  const message = shortenText(given.message, lengthMax);
  return { ...(name && { name }), message, ...(code && { code }) };
}

/** Returns the failure in a stored note or dead letter, or null if it has none. */
export function parseFailure(value: unknown): Failure | null {
  const { causes, error, failedAtMs, stack } = Object(value);
  if (typeof error !== "string" || typeof failedAtMs !== "number") return null;
  return {
    error,
    failedAtMs,
    ...parseNames(value),
    ...(typeof stack === "string" && stack !== "" && { stack }),
    ...(Array.isArray(causes) && { causes: causes.map(parseSummary) }),
  };
}

function parseSummary(value: unknown): ErrorSummary {
  const { message } = Object(value);
  return { ...parseNames(value), message: typeof message === "string" ? message : "" };
}

function parseNames(value: unknown): Pick<ErrorSummary, "code" | "name"> {
  const { code, name } = Object(value);
  return { ...(typeof name === "string" && { name }), ...(typeof code === "string" && { code }) };
}
