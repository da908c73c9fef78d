/** Parses and validates command-line arguments. */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { describeBadDuration, parseDurationMs } from "../../base/durations";
import { parseEndpoint } from "../../client/index";
import { UsageError } from "./exit-codes";

/** Parses a comma-separated list of `host:port` endpoints. */
export const readEndpoints = (text: string): readonly string[] =>
  splitEndpoints(text, (detail) => new InvalidArgumentError(detail));

/** Parses `BALSA_ENDPOINTS`. Throws a `UsageError` if it is invalid. */
export const parseEndpoints = (text: string): readonly string[] =>
  splitEndpoints(text, (detail) => new UsageError(`BALSA_ENDPOINTS: ${detail}`));

function splitEndpoints(text: string, createError: (detail: string) => Error): readonly string[] {
  // Bypasses `createError`, because Commander would print the argument with its password.
  if (text.includes("@"))
    throw new UsageError("an endpoint must not contain credentials: use BALSA_TOKEN");
  return text.split(",").map((part) => {
    if (parseEndpoint(part) === null) throw createError(`${JSON.stringify(part)} is not host:port`);
    return part;
  });
}

/** Parses a positive duration into milliseconds. */
export function readDuration(text: string): number {
  const durationMs = parseDurationMs(text);
  if (durationMs !== null && durationMs > 0) return durationMs;
  const detail = `it ${describeBadDuration(text)}`;
  throw new InvalidArgumentError(durationMs === 0 ? `${detail}; it must be above 0` : detail);
}

/** Parses a token lifetime into milliseconds. */
export const readLifetime = readDuration;

/** Parses a duration that may be 0. */
export const readWait = (text: string): number =>
  parseDurationMs(text) === 0 ? 0 : readDuration(text);

const integerFrom =
  (min: number, max = Number.MAX_SAFE_INTEGER) =>
  (text: string) => {
    const number = /^[0-9]+$/.test(text) ? Number(text) : Number.NaN;
    if (number >= min && number <= max) return number;
    const bounds = max < Number.MAX_SAFE_INTEGER ? `from ${min} to ${max}` : `of at least ${min}`;
    throw new InvalidArgumentError(`it is not an integer ${bounds}`);
  };
/** Parses the first of three API ports, leaving space for the peer ports 1,000 above. */
export const readPort = integerFrom(1, 64_533);
/** Parses a failure exit code, which cannot be 0. */
export const readExitCode = integerFrom(1, 255);
/** Parses a revision, where 0 means that the key does not exist. */
export const readRevision = integerFrom(0);
/** Parses an ID, an index or a count. */
export const readPositive = integerFrom(1);

/** Parses an integer that may be negative. */
export function readInteger(text: string): number {
  const number = /^[-+]?[0-9]+$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(number)) return number;
  throw new InvalidArgumentError(`it is not an integer within ±${Number.MAX_SAFE_INTEGER}`);
}

const REPLACEMENT = "\uFFFD";
const ENCODING_HINT =
  "convert it to UTF-8, or store bytes from standard input: balsa set <key> - --as bytes < <file>";

/**
 * Throws a `UsageError` if an argument is, or may be, invalid UTF-8. `commandLine` returns the raw,
 * zero-terminated arguments, or null if they are unavailable.
 */
export function assertArgumentsUtf8(
  args: readonly string[],
  commandLine: () => Uint8Array | null,
): void {
  if (!args.some((arg) => arg.includes(REPLACEMENT))) return;
  const typed = rawArguments(commandLine(), args.length);
  for (const [at, arg] of args.entries()) {
    if (!arg.includes(REPLACEMENT)) continue;
    const bytes = typed?.[at];
    const shown = JSON.stringify(arg);
    if (bytes === undefined) {
      throw new UsageError(
        `${shown} has U+FFFD in the place of bytes that were not UTF-8: ${ENCODING_HINT}`,
      );
    }
    if (!isUtf8(bytes)) throw new UsageError(`${shown} is not UTF-8: ${ENCODING_HINT}`);
  }
}

/** Returns the last `count` arguments, skipping the runtime, its options and the script. */
function rawArguments(commandLine: Uint8Array | null, count: number): readonly Buffer[] | null {
  if (commandLine === null) return null;
  const parts: Buffer[] = [];
  const bytes = Buffer.from(commandLine);
  for (let start = 0; start < bytes.length; ) {
    const end = bytes.indexOf(0, start);
    parts.push(bytes.subarray(start, end));
    start = end + 1;
  }
  return parts.slice(-count);
}

/**
 * Returns the raw command line of this process. Returns null if the system does not provide it, or
 * if npm started the process and has already decoded the arguments.
 */
export function readCommandLine(): Uint8Array | null {
  try {
    return isPackageManager(process.ppid) ? null : readFileSync("/proc/self/cmdline");
  } catch {
    return null;
  }
}

/** Whether the process `pid`, which started this one, is a package manager or its `sh -c`. */
function isPackageManager(pid: number): boolean {
  const [program = "", option] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
  if (/^(npm|pnpm|yarn)\b/.test(program)) return true;
  if (option !== "-c") return false;
  const [, parent = "0"] =
    /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return parent !== "0" && isPackageManager(Number(parent));
}
