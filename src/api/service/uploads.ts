/** Reads a large request body while it holds a part of the budget for large requests. */
import { concatBytes } from "../../base/bytes";
import { invalidRequest, RequestError } from "../../model/errors";
import { SMALL_BODY_BYTES_MAX } from "../../model/limits";
import type { Release } from "../../model/shares";

export interface UploadOptions {
  /** The memory that was reserved for the body, or a function that reserves it once it is large. */
  readonly memory: { readonly release: Release } | (() => Promise<Release | undefined>);
  /** Reading stops after this many bytes, so a longer result means that the body is too large. */
  readonly bytesMax?: number;
}

/**
 * Throws `overloaded` if the body gets no memory, or stalls while another caller needs it, and
 * `invalid_request` if the connection closes. The caller releases the memory.
 */
export async function readUpload(
  { body }: Request,
  { bytesMax = Number.POSITIVE_INFINITY, memory }: UploadOptions,
): Promise<Uint8Array<ArrayBuffer>> {
  if (body === null) return new Uint8Array();
  const reader = body.getReader();
  const parts: Uint8Array[] = [];
  let release = typeof memory === "function" ? undefined : memory.release;
  let abortReason: RequestError | null = null;
  const abort = (error: RequestError) => {
    abortReason = error;
    // This rejects the pending read. Cancelling the body could close the connection unanswered.
    reader.releaseLock();
  };
  try {
    for (let bytes = 0; bytes <= bytesMax;) {
      if (typeof memory === "function" && bytes > SMALL_BODY_BYTES_MAX) release ??= await memory();
      release?.awaitClient?.(abort);
      const { done, value } = await reader.read();
      if (done) break;
      parts.push(value);
      bytes += value.length;
    }
  } catch (error) {
    if (error instanceof RequestError) throw error;
    throw abortReason ?? invalidRequest("the body ended before it was complete");
  } finally {
    release?.awaitClient?.(null);
  }
  return concatBytes(parts);
}
