/** Reads the file or the standard input that a command is given. */
import { createReadStream } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { type InputLimit, InputTooLargeError, readBoundedStream } from "../../base/bounded-input";
import type { Context } from "./context";
import { UsageError } from "./exit-codes";

/** It exceeds the largest body that a node accepts with the highest `--max-request-bytes`. */
export const REQUEST_INPUT_LIMIT: InputLimit = {
  bytesMax: 64 * 1024 * 1024,
  subject: "the input of one request",
};

/** `file` is `-` for standard input. `streamLimit` applies to that, and to pipes and devices. */
export async function readInput(
  { signal, terminal }: Context,
  file: string,
  limit: InputLimit,
  streamLimit: InputLimit = limit,
): Promise<Buffer> {
  if (file === "-") return terminal.readInput(streamLimit);
  try {
    const stats = await stat(file);
    if (!stats.isFile() || stats.size === 0) {
      return await readBoundedStream(file, createReadStream(file, { signal }), streamLimit);
    }
    if (stats.size > limit.bytesMax) throw new InputTooLargeError(file, limit);
    return await readFile(file, { signal });
  } catch (error) {
    if (signal.aborted || error instanceof InputTooLargeError) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = code === "ENOENT" ? "it does not exist" : message;
    throw new UsageError(`cannot read ${file}: ${reason}`);
  }
}
