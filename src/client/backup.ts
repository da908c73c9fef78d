/** Streams a copy of everything, and checks on the way that it is whole. */
import { crc32 } from "../base/crc32";
import type { Backup } from "./answers";
import type { Attempt, CallOptions } from "./call";
import type { Calls } from "./calls";
import { type ClientError, isClientError } from "./errors";
import { fault, reasonOf } from "./faults";
import { SILENCE_MS_MAX } from "./limits";
import { type OpenedStream, openStream, streamShape } from "./requests";

/** Opens one on whichever node answers first. **Errors**: `ClientError`, its stream's too. */
export async function openBackup(calls: Calls, options: CallOptions): Promise<Backup> {
  const startedAtMs = calls.surroundings.nowMs();
  const send = (attempt: Attempt) =>
    openStream(attempt, {
      path: `/v1/backup?timeout=${attempt.timeout}`,
      type: "application/octet-stream",
      numberIn: "x-balsa-revision",
    });
  const call = { repetition: "read", shape: streamShape, send } as const;
  const { data } = await calls.run(call, options);
  const endsAtMs = startedAtMs + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
  return { revision: data.number, stream: new Download(calls, data, options, endsAtMs).stream };
}

/** The part of a stream's reader that is used; its types differ between runtimes. */
interface Reader {
  read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array<ArrayBuffer> | undefined }>;
  cancel(reason?: unknown): Promise<void>;
}

/** What is left of a backup that has begun. */
class Download {
  /** Ends with an error unless the backup is whole. */
  readonly stream: ReadableStream<Uint8Array<ArrayBuffer>>;
  private readonly check = new BackupCheck();

  constructor(
    private readonly calls: Calls,
    private readonly opened: OpenedStream,
    private readonly options: CallOptions,
    private readonly endsAtMs: number,
  ) {
    const reader: Reader = opened.body.getReader();
    this.stream = new ReadableStream({
      pull: async (controller) => {
        const { done, value } = await this.read(reader);
        if (value !== undefined) {
          this.check.take(value);
          controller.enqueue(value);
        }
        if (!done) return;
        if (!this.check.isWhole) throw this.broken("it arrived incomplete or damaged");
        controller.close();
      },
      cancel: (reason) => reader.cancel(reason),
    });
  }

  /** Waits for the next piece, while the node sends and the call has time. */
  private async read(reader: Reader) {
    const { surroundings } = this.calls;
    const leftMs = Math.max(0, this.endsAtMs - surroundings.nowMs());
    const reason = leftMs > SILENCE_MS_MAX ? `nothing for ${SILENCE_MS_MAX} ms` : "the time is up";
    let takeBack = () => {};
    const outOfTime = new Promise<never>((_, reject) => {
      const end = () => reject(this.broken(reason));
      takeBack = surroundings.after(Math.min(leftMs, SILENCE_MS_MAX), end);
    });
    try {
      return await Promise.race([reader.read(), outOfTime]);
    } catch (error) {
      // Closes the connection; what that comes to changes nothing.
      reader.cancel().catch(() => {});
      throw isClientError(error) ? error : this.broken(reasonOf(error));
    } finally {
      takeBack();
    }
  }

  private broken(reason: string): ClientError {
    const { endpoint } = this.opened;
    const proxy = this.calls.proxyOf(endpoint);
    const tried = { endpoint, idempotencyKey: null, isRead: true, proxy };
    const facts = { outcome: null, retryable: true } as const;
    if (this.options.signal?.aborted) {
      return fault("aborted", tried, { ...facts, detail: "the caller ended the call" });
    }
    this.calls.endpoints.leave(endpoint);
    const detail = `the backup from ${endpoint} broke off: ${reason}`;
    return fault("no_answer", tried, { ...facts, detail });
  }
}

/** The last record: length, checksum, kind, number of records, checksum of all before it. */
const END_BYTES = 17;
const END_KIND = 4;

/**
 * Follows the bytes of a backup, which are those of a snapshot's file (`snapshot-format.ts`).
 * A connection may end in good order within a file, such as when a proxy gives up.
 */
class BackupCheck {
  /** The newest bytes, which may be the last record. */
  private tail = new Uint8Array();
  /** Of all bytes before `tail`. */
  private checksum = 0;

  take(piece: Uint8Array): void {
    const joined = new Uint8Array(this.tail.length + piece.length);
    joined.set(this.tail);
    joined.set(piece, this.tail.length);
    const end = Math.max(0, joined.length - END_BYTES);
    this.checksum = crc32(joined.subarray(0, end), this.checksum);
    this.tail = joined.slice(end);
  }

  get isWhole(): boolean {
    if (this.tail.length < END_BYTES) return false;
    const view = new DataView(this.tail.buffer);
    return view.getUint8(8) === END_KIND && view.getUint32(END_BYTES - 4) === this.checksum;
  }
}
