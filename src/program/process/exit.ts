/** Exits after a startup or fatal error, with a one-line message and an exit code. */

import type { Logger, LogLevel } from "../../actors/runtime/logger";
import { AssertionError } from "../../base/assert";
import { escapeControls } from "../../base/control-characters";
import { FatalError, StartupError } from "../../model/errors";
import { type LogLinesOptions, logLines } from "../../observe/log-lines";
import { bunClock } from "../../platform/clock";
import { logStreamTo } from "./log-stream";

/** The exit codes for startup and fatal errors. They are part of the public interface. */
export const EXIT_STARTUP = 2;
export const EXIT_FATAL = 1;

/** The codes of errors that are neither a `StartupError` nor a `FatalError`. */
type BugCode =
  /** An internal invariant was violated. Proceed as for `machine_failed`. */
  | "assertion_failed"
  /** An unexpected error occurred. Proceed as for `machine_failed`. */
  | "internal";

/** How long to wait for the remaining log output to be flushed. */
const FINISH_MS = 500;
/** The maximum length of a quoted error message, in UTF-16 code units. */
const MESSAGE_LENGTH_MAX = 4_000;

/** The node's log stream. */
export const standardError = logStreamTo(2);

let reason: string | null = null;
/** Null until logging starts. Only JSON logging starts before the flags are checked. */
let log: { readonly logger: Logger; readonly isJson: boolean } | null = null;

/** From now on, notices and fatal errors are logged with a time and a level. */
export function startLogging(options: Omit<LogLinesOptions, "wallMs" | "write">): void {
  const write = (line: string) => standardError.write(line);
  const logger = logLines({ ...options, wallMs: bunClock.wallMs, write });
  log = { logger, isJson: options.format === "json" };
}

/**
 * Logs a message for the program's operator. A text log repeats it after `balsa:`, which is
 * the line that scripts look for.
 */
export function announce(level: LogLevel, message: string): void {
  log?.logger(level, message);
  if (!log?.isJson) standardError.write(`balsa: ${escapeControls(message)}\n`);
}

/** Returns the logged reason for the exit, or null if there was no error. */
export const exitReason = (): string | null => reason;

/** Logs `error` and exits. */
export function exitWith(error: unknown): never {
  if (reason === null) {
    reason = describeFatalError(error);
    announce("error", reason);
    standardError.finish(FINISH_MS);
  }
  process.exit(error instanceof StartupError ? EXIT_STARTUP : EXIT_FATAL);
}

/** Formats an error's code, message and next step as a single line. */
export function describeFatalError(error: unknown): string {
  if (error instanceof StartupError) return `${error.code}: ${quote(error.message)}`;
  if (error instanceof FatalError) {
    return `${error.code}: ${quote(error.message)}; next: ${quote(error.facts.nextStep)}`;
  }
  const next = "next: keep the data directory and report this";
  if (!(error instanceof Error)) return `internal: ${quote(describeUnknown(error))}; ${next}`;
  const code: BugCode = error instanceof AssertionError ? error.code : "internal";
  const location = findStackFrame(error) ?? "at an unknown location";
  return `${code}: ${quote(error.message)}, ${quote(location)}; ${next}`;
}

/** Returns the first stack frame outside `assert`, preferring one with a line number. */
function findStackFrame({ message, stack = "" }: Error): string | null {
  // Skips the message, whose lines could look like stack frames.
  const start = stack.indexOf(message);
  const frames = start < 0 ? stack : stack.slice(start + message.length);
  const found = [...frames.matchAll(/^\s+(at .*)$/gm)]
    .map(([, frame = ""]) => frame)
    .filter((frame) => !frame.startsWith("at assert ("));
  return found.find((frame) => /:\d+\)?$/.test(frame)) ?? found[0] ?? null;
}

function describeUnknown(thrown: unknown): string {
  try {
    return String(thrown);
  } catch {
    return "a value was thrown that cannot be printed";
  }
}

/** Escapes `text` to a single line and truncates it. */
function quote(text: string): string {
  const line = escapeControls(text.replace(/[\p{Cc}\u2028\u2029]+\s*/gu, " "));
  return line.length > MESSAGE_LENGTH_MAX ? `${line.slice(0, MESSAGE_LENGTH_MAX)}…` : line;
}
