/** Reads what a command line says, and says what is wrong with it in one sentence. */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { describeBadDuration, parseDurationMs } from "../base/durations";
import { parseEndpoint } from "../client/index";
import { UsageError } from "./exit-codes";

/** `host:port`s by commas. */
export const readEndpoints = (text: string): readonly string[] =>
  endpointsIn(text, (detail) => new InvalidArgumentError(detail));

/** The same, from the environment. **Errors**: `UsageError`. */
export const parseEndpoints = (text: string): readonly string[] =>
  endpointsIn(text, (detail) => new UsageError(`BALSA_ENDPOINTS: ${detail}`));

function endpointsIn(text: string, refusal: (detail: string) => Error): readonly string[] {
  // Not through `refusal`, because Commander repeats the argument.
  if (text.includes("@"))
    throw new UsageError("an endpoint has no name or password: put them into BALSA_TOKEN");
  return text.split(",").map((part) => {
    if (parseEndpoint(part) === null) throw refusal(`${JSON.stringify(part)} is not host:port`);
    return part;
  });
}

/** **Units**: ms. */
export function readDuration(text: string): number {
  const durationMs = parseDurationMs(text);
  if (durationMs !== null && durationMs > 0) return durationMs;
  const detail = `it ${describeBadDuration(text)}`;
  throw new InvalidArgumentError(durationMs === 0 ? `${detail}; it must be above 0` : detail);
}

/** How long a token is valid. **Units**: ms. */
export const readTerm = readDuration;

/** The same, but it may be 0. */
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
/** The first of three ports for clients; those for peers are 1,000 above. */
export const readPort = integerFrom(1, 64_533);
/** An exit code; 0 would say that all is well. */
export const readExitCode = integerFrom(1, 255);
/** A revision; 0 stands for "absent". */
export const readRevision = integerFrom(0);
/** An id, an index, a count. */
export const readPositive = integerFrom(1);

const REPLACEMENT = "\uFFFD";
const WAY_OUT =
  "convert it to UTF-8, or store bytes from standard input: balsa set <key> - --as bytes < <file>";

/**
 * `commandLine` has the bytes of all arguments, each ended by a zero; null where nobody knows them.
 * **Errors**: `UsageError` for an argument that was damaged, or may have been.
 */
export function assertArgumentsWhole(
  args: readonly string[],
  commandLine: () => Uint8Array | null,
): void {
  if (!args.some((arg) => arg.includes(REPLACEMENT))) return;
  const typed = typedArguments(commandLine(), args.length);
  for (const [at, arg] of args.entries()) {
    if (!arg.includes(REPLACEMENT)) continue;
    const bytes = typed?.[at];
    const shown = JSON.stringify(arg);
    if (bytes === undefined) {
      throw new UsageError(
        `${shown} has U+FFFD in the place of bytes that were not UTF-8: ${WAY_OUT}`,
      );
    }
    if (!isUtf8(bytes)) throw new UsageError(`${shown} is not UTF-8: ${WAY_OUT}`);
  }
}

/** The last `count` arguments: before them stand the runtime, its own options and the program. */
function typedArguments(commandLine: Uint8Array | null, count: number): readonly Buffer[] | null {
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
 * The command line of this process as it was typed; null where the system does not tell, or where
 * npm stands between, which has decoded the arguments itself.
 */
export function readCommandLine(): Uint8Array | null {
  try {
    return isPassedOn(process.ppid) ? null : readFileSync("/proc/self/cmdline");
  } catch {
    return null;
  }
}

/** Whether the process `pid`, which started this one, is a package manager or its `sh -c`. */
function isPassedOn(pid: number): boolean {
  const [program = "", option] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
  if (/^(npm|pnpm|yarn)\b/.test(program)) return true;
  if (option !== "-c") return false;
  const [, parent = "0"] =
    /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return parent !== "0" && isPassedOn(Number(parent));
}
