/** Downloads a backup and verifies its checksum while streaming. */

import { crc32 } from "../../base/crc32";
import { web } from "../../base/web-globals";
import type { Calls } from "../calls/calls";
import type { Attempt, CallOptions } from "../http/call";
import { clientError, describeDisconnect } from "../http/error-mapping";
import { type OpenedStream, openStream, streamShape } from "../http/requests";
import { anySignal } from "../http/signals";
import { type ClientError, isClientError } from "../model/errors";
import { STREAM_IDLE_MS_MAX } from "../model/limits";
import type { Backup } from "../model/results";

export interface BackupOptions extends CallOptions {
  /** Backs up the keys as they were at this retained revision. */
  readonly revision?: number | undefined;
  /** `stale` needs no quorum, and may lack acknowledged writes. */
  readonly consistency?: "linearizable" | "stale" | undefined;
}

/**
 * Opens a backup on the first node that responds. The call and the stream fail with `ClientError`.
 */
export async function openBackup(calls: Calls, options: BackupOptions): Promise<Backup> {
  const at = options.revision === undefined ? "" : `&revision=${options.revision}`;
  const stale = options.consistency === "stale" ? "&consistency=stale" : "";
  const startedAtMs = calls.runtime.nowMs();
  const send = (attempt: Attempt) =>
    openStream(attempt, {
      path: `/v1/backup?timeout=${attempt.timeout}${at}${stale}`,
      type: "application/octet-stream",
      numberHeader: "x-balsa-revision",
    });
  const call = { retryPolicy: "read", lane: "stream", shape: streamShape, send } as const;
  // The caller's signal may outlive the download, and must not retain it.
  const ended = new AbortController();
  const signal = anySignal(calls.runtime, options.signal, ended.signal);
  const { data } = await calls.run(call, { ...options, signal }).catch((error: unknown) => {
    ended.abort();
    throw error;
  });
  const endsAtMs = startedAtMs + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
  const { stream } = new Download(calls, data, options, endsAtMs, ended);
  // A stream that has failed or has a reader needs no cancellation, and rejects it.
  const cancel = () => stream.cancel().catch(() => {});
  const age = data.staleness === null ? {} : { staleness_ms: data.staleness };
  return { revision: data.number, ...age, stream, [Symbol.asyncDispose]: cancel };
}

/** The part of a stream's reader that is used; its types differ between runtimes. */
interface Reader {
  read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array<ArrayBuffer> | undefined }>;
  cancel(reason?: unknown): Promise<void>;
}

/** A backup download in progress. */
class Download {
  /** Fails if the backup is incomplete or corrupt. */
  readonly stream: ReadableStream<Uint8Array<ArrayBuffer>>;
  private readonly check = new BackupVerifier();

  constructor(
    private readonly calls: Calls,
    private readonly opened: OpenedStream,
    private readonly options: CallOptions,
    private readonly endsAtMs: number,
    private readonly ended: AbortController,
  ) {
    const reader: Reader = opened.body.getReader();
    this.stream = new web.ReadableStream({
      pull: async (controller) => {
        const { done, value } = await this.read(reader);
        if (value !== undefined) {
          this.check.update(value);
          controller.enqueue(value);
        }
        if (!done) return;
        ended.abort();
        if (!this.check.isValid) throw this.downloadError("it is incomplete or corrupt");
        controller.close();
      },
      cancel: (reason) => reader.cancel(reason).finally(() => ended.abort()),
    });
  }

  /** Reads the next chunk. Fails on the idle timeout or the call's deadline. */
  private async read(reader: Reader) {
    const { runtime } = this.calls;
    const remainingMs = Math.max(0, this.endsAtMs - runtime.nowMs());
    const reason =
      remainingMs > STREAM_IDLE_MS_MAX
        ? `no data for ${STREAM_IDLE_MS_MAX} ms`
        : "the call timed out";
    let cancelTimer = () => {};
    const timeout = new Promise<never>((_, reject) => {
      const end = () => reject(this.downloadError(reason));
      cancelTimer = runtime.after(Math.min(remainingMs, STREAM_IDLE_MS_MAX), end);
    });
    try {
      return await Promise.race([reader.read(), timeout]);
    } catch (error) {
      // Closes the connection. The read error is reported even if closing fails.
      reader.cancel().catch(() => {});
      this.ended.abort();
      throw isClientError(error) ? error : this.downloadError(describeDisconnect(error));
    } finally {
      cancelTimer();
    }
  }

  private downloadError(reason: string): ClientError {
    const { endpoint } = this.opened;
    const proxy = this.calls.proxyOf(endpoint);
    const attempt = { endpoint, idempotencyKey: null, isRead: true, proxy };
    const facts = { outcome: null, retryable: true } as const;
    if (this.options.signal?.aborted) {
      return clientError("aborted", attempt, { ...facts, detail: "the caller aborted the call" });
    }
    this.calls.endpoints.failOver(endpoint);
    const detail = `the backup from ${endpoint} was interrupted: ${reason}`;
    return clientError("no_answer", attempt, { ...facts, detail });
  }
}

/** The size of the end record: length, checksum, kind, record count and file checksum. */
const END_BYTES = 17;
const END_KIND = 4;

/**
 * Verifies the checksum of a backup, which has the snapshot file format (`snapshot-format.ts`). A
 * connection can close cleanly in the middle of the file, for example when a proxy times out.
 */
class BackupVerifier {
  /** The most recent bytes, which may be the end record. */
  private tail = new Uint8Array();
  /** The checksum of all bytes before `tail`. */
  private checksum = 0;

  update(chunk: Uint8Array): void {
    const joined = new Uint8Array(this.tail.length + chunk.length);
    joined.set(this.tail);
    joined.set(chunk, this.tail.length);
    const end = Math.max(0, joined.length - END_BYTES);
    this.checksum = crc32(joined.subarray(0, end), this.checksum);
    this.tail = joined.slice(end);
  }

  get isValid(): boolean {
    if (this.tail.length < END_BYTES) return false;
    const view = new DataView(this.tail.buffer);
    return view.getUint8(8) === END_KIND && view.getUint32(END_BYTES - 4) === this.checksum;
  }
}
