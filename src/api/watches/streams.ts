/** Sends watches as server-sent events, one per revision. Any node can resume from an `id`. */
import { utf8Bytes } from "../../base/bytes";
import { BodyWriter } from "../../base/streams";
import { overloaded } from "../../model/errors";
import { WATCH_STREAM_BYTES_MAX, WATCH_STREAMS_MAX } from "../../model/limits";
import type { Watch, WatchMessage } from "../../model/watch";
import { endEventText, eventText } from "../http/server-events";
import { changeJson, keyValueJson } from "../keys/json";

interface WatchStreamOptions<Message> {
  /** Starts the watch. If it fails, the request fails. */
  begin(sink: (message: Message) => boolean): Promise<Watch>;
  encode(message: Message): Uint8Array;
}

/** Opens and limits the watch streams of one node. */
export class WatchStreams {
  #open = 0;

  /** Counts a new stream, or throws `overloaded`. Call the result once, when the stream ends. */
  reserve(): () => void {
    if (this.#open >= WATCH_STREAMS_MAX) {
      throw overloaded(`${WATCH_STREAMS_MAX} watch streams are already open on this node`, null);
    }
    this.#open++;
    return () => void this.#open--;
  }

  /**
   * Streams the messages of a watch with backpressure. At most `WATCH_STREAM_BYTES_MAX` plus one
   * message is buffered for a slow client, because the watch tracks its own position.
   */
  async open<Message extends { readonly kind: string }>({
    begin,
    encode,
  }: WatchStreamOptions<Message>): Promise<ReadableStream<Uint8Array>> {
    const release = this.reserve();
    let watch: Watch | null = null;
    const writer = new BodyWriter({
      bufferBytes: WATCH_STREAM_BYTES_MAX,
      pull: () => watch?.resume(),
      release: () => {
        release();
        watch?.cancel();
      },
    });
    try {
      watch = await begin((message) => {
        if (writer.isClosed) return false;
        if (message.kind === "end") writer.end(encode(message));
        else writer.write(encode(message));
        return writer.isWritable;
      });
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
  const bytes = encodedMessages.get(message) ?? utf8Bytes(formatEvent(message, wantsPrevious));
  encodedMessages.set(message, bytes);
  return bytes;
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
