/** The end of a process that could not start, or must not go on: one line, and an exit code. */
import { AssertionError } from "../base/assert";
import { escapeControls } from "../base/control-characters";
import { FatalError, StartupError } from "../model/errors";
import { logStreamTo } from "./log-stream";

/** Exit codes (contract): a start that cannot be, and a fault in flight. */
export const EXIT_STARTUP = 2;
const EXIT_FATAL = 1;

/** How long a slow reader may take for what the process has said. **Units**: ms. */
const FINISH_MS = 500;
/** What is quoted of an error's message. **Units**: UTF-16 units. */
const MESSAGE_LENGTH_MAX = 4_000;

/** Where a node logs, and says why it ends. */
export const standardError = logStreamTo(2);

let reason: string | null = null;

/** What ended the process, as it was logged; null where nothing went wrong. */
export const exitReason = (): string | null => reason;

/** Says in one line what ended the process, and ends it. */
export function exitWith(error: unknown): never {
  if (reason === null) {
    reason = describeEnd(error);
    standardError.write(`balsa: ${reason}\n`);
    standardError.finish(FINISH_MS);
  }
  process.exit(error instanceof StartupError ? EXIT_STARTUP : EXIT_FATAL);
}

/** A code, what happened and what to do next: one line, whatever the error's message holds. */
export function describeEnd(error: unknown): string {
  if (error instanceof StartupError) return `${error.code}: ${quote(error.message)}`;
  if (error instanceof FatalError) {
    return `${error.code}: ${quote(error.message)}; next: ${quote(error.facts.nextStep)}`;
  }
  const next = "next: keep the data directory and report this";
  if (!(error instanceof Error)) return `internal: ${quote(describeUnknown(error))}; ${next}`;
  const code = error instanceof AssertionError ? error.code : "internal";
  const place = placeOf(error) ?? "at an unknown place";
  return `${code}: ${quote(error.message)}, ${quote(place)}; ${next}`;
}

/** The first frame of the stack that has a line, or else the first; `assert` is no place. */
function placeOf({ message, stack = "" }: Error): string | null {
  // The message stands before the frames, and its own lines may look like one.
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
    return "something was thrown that has no text";
  }
}

/** `text` within a line, cut where it is long. */
function quote(text: string): string {
  const line = escapeControls(text.replace(/[\p{Cc}\u2028\u2029]+\s*/gu, " "));
  return line.length > MESSAGE_LENGTH_MAX ? `${line.slice(0, MESSAGE_LENGTH_MAX)}…` : line;
}
