/** Watches as server-sent events: one a revision, whose `id` says where any node can go on. */
import { utf8Bytes } from "../../base/bytes";
import { BodyWriter } from "../../base/streams";
import { overloaded } from "../../model/errors";
import { WATCH_STREAM_BYTES_MAX, WATCH_STREAMS_MAX } from "../../model/limits";
import type { Watch, WatchMessage } from "../../model/watch";
import { endEventText, eventText } from "../http/server-events";
import { changeJson, keyValueJson } from "../keys/json";

interface WatchStreamOptions<Message> {
  /** Begins the watch. Its errors are those of the request. */
  begin(sink: (message: Message) => boolean): Promise<Watch>;
  encode(message: Message): Uint8Array;
}

/** The streams of one node. */
export class WatchStreams {
  #open = 0;

  /**
   * Sends what a watch tells while the client reads. Of a slow client no more is queued than
   * `WATCH_STREAM_BYTES_MAX` and one message: the watch itself remembers how far it has come.
   */
  async open<Message extends { readonly kind: string }>({
    begin,
    encode,
  }: WatchStreamOptions<Message>): Promise<ReadableStream<Uint8Array>> {
    if (this.#open >= WATCH_STREAMS_MAX) {
      throw overloaded(`${WATCH_STREAMS_MAX} streams watch this node already`, null);
    }
    this.#open++;
    let watch: Watch | null = null;
    const writer = new BodyWriter({
      bufferBytes: WATCH_STREAM_BYTES_MAX,
      pull: () => watch?.resume(),
      release: () => {
        this.#open--;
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

/** A message to many watches is the same object for all of them, and is worded once. */
const known = new WeakMap<WatchMessage, Uint8Array>();

export function encodedMessage(message: WatchMessage, wantsPrevious = false): Uint8Array {
  const bytes = known.get(message) ?? utf8Bytes(textOf(message, wantsPrevious));
  known.set(message, bytes);
  return bytes;
}

function textOf(message: WatchMessage, wantsPrevious: boolean): string {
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
      // Without an id before the last part, a client that resumes gets the whole revision again.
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
      const says = `what comes next is not kept: begin from revision ${compactedRevision} or later`;
      return { code, says, compacted_revision: compactedRevision };
    }
    case "too_slow":
      return { code, says: "nothing was taken for too long; begin again" };
    case "lagging":
      return { code, says: "this node lags behind the leader; use another node" };
    case "forbidden":
      return {
        code,
        says: "the right to read this has ended, or accounts are needed now: begin again",
      };
    case "shutting_down":
      return { code, says: "this node is shutting down; ask another" };
  }
}
