/**
 * The largest command that a leader may append. An entry that fits no peer frame can never be
 * replicated, and would block every entry after it.
 */
import { type RequestError, refused } from "../model/errors";
import { LARGE_REQUEST_LEVEL } from "../model/levels";
import { summarize } from "../model/txn-summary";
import { decodeCommand } from "./commands";
import { frameBytesAtLevel } from "./frames";

/** Space for the headers of the entry and of the message. A large entry is sent alone. */
export const ENVELOPE_BYTES = 1024;

export const COMMAND_BYTES_MAX = frameBytesAtLevel(LARGE_REQUEST_LEVEL) - ENVELOPE_BYTES;

const limitAt = (level: number, commandBytesMax: number): number =>
  Math.min(commandBytesMax, frameBytesAtLevel(level) - ENVELOPE_BYTES);

/** Returns `too_large` if a member of a cluster at `level` may be unable to receive the command. */
export function checkCommandSize(
  command: Uint8Array,
  level: number,
  commandBytesMax: number,
): RequestError | null {
  const actual = command.length;
  if (actual <= limitAt(level, commandBytesMax)) return null;
  // The node that forwarded the command has waited for its level, which this one may not know yet.
  const decoded = decodeCommand(command);
  const neededLevel = decoded.op === "txn" ? summarize(decoded).level : level;
  const limit = limitAt(Math.max(level, neededLevel), commandBytesMax);
  if (actual <= limit) return null;
  const detail = `the write takes ${actual} bytes in the log; at most ${limit} are allowed`;
  return refused("too_large", detail, { actual, limit });
}
