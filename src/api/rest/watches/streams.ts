/** Sends watches as server-sent events, one per revision. Any node can resume from an `id`. */
import { utf8Bytes } from "../../../base/bytes";
import { BodyWriter, SLICE_BYTES } from "../../../base/streams";
import { WATCH_STREAM_BYTES_MAX } from "../../../model/limits";
import type { BufferMeter } from "../../../model/shares";
import type { Watch, WatchMessage } from "../../../model/watch";
import type { Credentials, Service } from "../../service/service";
import { endEventText, eventText, HEARTBEAT } from "../http/server-events";
import { changeJson, keyValueJson } from "../keys/json";

/** The HTTP server holds about as much again as is queued for a client that does not read. */
const BUFFER_COPIES = 2;

/** Counts `bytes` of unread data. Of the large `events` in it, a stream copies only one slice. */
export function meterUnread(
  meter: BufferMeter,
  bytes: number,
  events: readonly Uint8Array[],
): void {
  const shared = events.filter(({ length }) => length > SLICE_BYTES);
  const sharedBytes = shared.reduce((sum, { length }) => sum + length, 0);
  const sliceBytes = shared.length > 0 ? SLICE_BYTES : 0;
  meter(BUFFER_COPIES * (Math.max(0, bytes - sharedBytes) + sliceBytes), shared);
}

/** Shows that a stream is alive, without claiming any progress. */
export const HEARTBEAT_BYTES = utf8Bytes(HEARTBEAT);

interface WatchStreamOptions<Message> {
  readonly credentials: Credentials;
  /** Starts the watch. If it fails, the request fails. */
  begin(sink: (message: Message) => boolean, sendHeartbeat: () => void): Promise<Watch>;
  encode(message: Message): Uint8Array;
}

/** Opens the watch streams of one node. */
export class WatchStreams {
  constructor(private readonly service: Service) {}

  /**
   * Streams the messages of a watch with backpressure. At most `WATCH_STREAM_BYTES_MAX` plus one
   * message is buffered for a slow client, because the watch tracks its own position.
   */
  async open<Message extends { readonly kind: string }>({
    begin,
    credentials,
    encode,
  }: WatchStreamOptions<Message>): Promise<ReadableStream<Uint8Array>> {
    const release = this.service.openStream(credentials, "watch", (error) =>
      writer.end(encodedMessage({ kind: "end", reason: "overloaded", error })),
    );
    const setQueued = this.service.meterBuffer(credentials, () => writer.abort());
    let watch: Watch | null = null;
    const writer: BodyWriter = new BodyWriter({
      bufferBytes: WATCH_STREAM_BYTES_MAX,
      pull: () => {
        setQueued(0);
        watch?.resume();
      },
      release: () => {
        release();
        setQueued(0);
        watch?.cancel();
      },
    });
    const sendHeartbeat = (): void => {
      if (writer.queuedBytes === 0) writer.write(HEARTBEAT_BYTES);
    };
    try {
      watch = await begin((message) => {
        if (writer.isClosed) return false;
        const event = encode(message);
        if (message.kind === "end") writer.end(event);
        else writer.writeShared([event]);
        if (!writer.isWritable) meterUnread(setQueued, writer.queuedBytes, [event]);
        return writer.isWritable;
      }, sendHeartbeat);
      // Another caller may have displaced the stream while its watch was starting.
      if (writer.isClosed) watch.cancel();
    } catch (error) {
      writer.end();
      throw error;
    }
    return writer.body;
  }
}

/** Watches share message objects, so each message is encoded only once. */
const encodedMessages = new WeakMap<WatchMessage, Uint8Array>();

export function encodedMessage(message: WatchMessage, wantsPrevious = false): Uint8Array {
  return encodedMessages.getOrInsertComputed(message, () =>
    utf8Bytes(formatEvent(message, wantsPrevious)),
  );
}

function formatEvent(message: WatchMessage, wantsPrevious: boolean): string {
  switch (message.kind) {
    case "changes": {
      const { changes, more, revision } = message;
      const events = changes.map(({ item, key, previous }) => {
        const change = changeJson(key, item, revision);
        if (!wantsPrevious) return change;
        return `${change.slice(0, -1)},"previous":${previous && keyValueJson(previous)}}`;
      });
      const rest = more ? ',"more":true' : "";
      const data = `{"revision":${revision},"events":[${events.join(",")}]${rest}}`;
      // Only the last part has an ID, so a client that resumes earlier gets the whole revision.
      return eventText("change", data, more ? undefined : revision);
    }
    case "progress": {
      const { revision } = message;
      return eventText("progress", `{"revision":${revision}}`, revision);
    }
    case "end":
      return endEventText(endReason(message));
  }
}

function endReason(message: Extract<WatchMessage, { kind: "end" }>) {
  const { reason: code } = message;
  switch (code) {
    case "compacted": {
      const { compactedRevision } = message;
      const says = `the history is compacted; restart from revision ${compactedRevision} or later`;
      return { code, says, compacted_revision: compactedRevision };
    }
    case "too_slow":
      return { code, says: "the client read too slowly; restart the watch" };
    case "overloaded":
      return { code, says: message.error.message };
    case "lagging":
      return { code, says: "this node lags behind the leader; use another node" };
    case "forbidden":
      return {
        code,
        says: "the read right was revoked or authentication was turned on; restart the watch",
      };
    case "shutting_down":
      return { code, says: "this node is shutting down; use another node" };
  }
}
